# Each view has a folder. shared/ has what several views use, and imports from none of them.
#
# Every picture and style sheet here is part of the program, and every module that main.js or documents.js
# needs: a new file needs no line here. The modules come in three files: what the first view needs, documents, and some
# dialogs. A fourth has a part of the JavaScript client.
#
# The style sheets come as one. A browser shows nothing before it has that, so index.html has it inside too,
# except for the later sheets. The first view does without those, and documents.js has them inside.
set(later_sheets relations/relations.css grid/rows.css schema/schema.css grid/summary.css schema/table_panel.css)
file(GLOB files CONFIGURE_DEPENDS *.svg)
file(GLOB sheets CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} */*.css)
list(SORT sheets COMPARE FILE_BASENAME)
list(PREPEND sheets shared/style.css) # the others build on it
list(REMOVE_DUPLICATES sheets)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS index.html ${sheets})
set(style "")
set(later_style "")
foreach(sheet IN LISTS sheets)
  file(READ ${sheet} text)
  if(sheet IN_LIST later_sheets)
    string(APPEND later_style "${text}")
  else()
    string(APPEND style "${text}")
  endif()
endforeach()
file(CONFIGURE OUTPUT style.css CONTENT "${style}${later_style}" @ONLY)
file(READ index.html page)
string(REPLACE "<link rel=\"stylesheet\" href=\"./style.css\">" "<style>${style}</style>" page "${page}")
file(CONFIGURE OUTPUT index.html CONTENT "${page}" @ONLY)
coracle_join(main.js ${CMAKE_CURRENT_SOURCE_DIR}/main.js)
coracle_join(documents.js ${CMAKE_CURRENT_SOURCE_DIR}/documents.js ${CMAKE_CURRENT_SOURCE_DIR}/main.js)
coracle_join(dialogs.js ${CMAKE_CURRENT_SOURCE_DIR}/dialogs.js ${CMAKE_CURRENT_SOURCE_DIR}/main.js
  ${CMAKE_CURRENT_SOURCE_DIR}/documents.js)
file(GLOB client_sources ${PROJECT_SOURCE_DIR}/sdk/js/src/*.js)
set(join ${PROJECT_SOURCE_DIR}/cmake/join_sources.cmake)
add_custom_command(OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/client.js DEPENDS client.js ${client_sources} ${join} VERBATIM
  COMMAND ${CMAKE_COMMAND} -DINPUT=${CMAKE_CURRENT_SOURCE_DIR}/client.js -DOUTPUT=client.js -P ${join})
foreach(name index.html style.css main.js documents.js dialogs.js client.js)
  list(APPEND files ${CMAKE_CURRENT_BINARY_DIR}/${name})
endforeach()
foreach(file IN LISTS files)
  get_filename_component(name ${file} NAME)
  string(MAKE_C_IDENTIFIER console_${name} symbol)
  string(APPEND declarations "extern const unsigned char ${symbol}[];\n"
    "extern const size_t ${symbol}_bytes;\nextern const char ${symbol}_hash[];\n")
  string(APPEND rows "    {\"${name}\", ${symbol}, &${symbol}_bytes, ${symbol}_hash},\n")
  list(APPEND symbols ${symbol})
endforeach()
configure_file(embedded.c.in embedded.c @ONLY)

coracle_module(console ${CMAKE_CURRENT_BINARY_DIR}/embedded.c)
target_link_libraries(coracle_console PUBLIC Coracle::base)
foreach(file symbol IN ZIP_LISTS files symbols)
  coracle_embed(coracle_console ${file} ${symbol})
endforeach()

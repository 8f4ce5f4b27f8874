# Every picture and style sheet in this folder is part of the program, and every module that main.js or documents.js
# needs: a new file needs no line here. The modules come in three files: what the first view needs, documents, and the
# import. A browser shows nothing before it has the style, so index.html has that in it too.
file(GLOB files CONFIGURE_DEPENDS *.css *.svg)
file(READ index.html page)
file(READ style.css style)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS index.html style.css)
string(REPLACE "<link rel=\"stylesheet\" href=\"./style.css\">" "<style>${style}</style>" page "${page}")
file(CONFIGURE OUTPUT index.html CONTENT "${page}" @ONLY)
coracle_join(main.js ${CMAKE_CURRENT_SOURCE_DIR}/main.js)
coracle_join(documents.js ${CMAKE_CURRENT_SOURCE_DIR}/documents.js ${CMAKE_CURRENT_SOURCE_DIR}/main.js)
coracle_join(import_dialog.js ${CMAKE_CURRENT_SOURCE_DIR}/import_dialog.js ${CMAKE_CURRENT_SOURCE_DIR}/main.js
  ${CMAKE_CURRENT_SOURCE_DIR}/documents.js)
foreach(name index.html main.js documents.js import_dialog.js)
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

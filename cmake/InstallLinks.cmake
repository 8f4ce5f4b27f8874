# Run by `cmake --install`, after the manual is copied. Links to packaging/ and to openapi.json are changed to point
# into docs/, where these files are installed. A link to a file that only the source tree has becomes text that names it.

if(NOT IS_ABSOLUTE "${DOCDIR}")
  set(DOCDIR "${CMAKE_INSTALL_PREFIX}/${DOCDIR}")
endif()
set(moved "packaging/")
set(source_only "\\((\\.\\./)*((include|sdk|src|test)/[^)#]*|CONTRIBUTING\\.md)[^)]*\\)")
file(GLOB_RECURSE pages "$ENV{DESTDIR}${DOCDIR}/docs/*.md")
foreach(page IN LISTS pages ITEMS "$ENV{DESTDIR}${DOCDIR}/README.md" "$ENV{DESTDIR}${DOCDIR}/CHANGELOG.md")
  file(READ "${page}" text)
  string(REPLACE "src/service/endpoints/openapi.json)" "packaging/openapi.json)" linked "${text}")
  string(REGEX REPLACE "(\\]\\((\\.\\./)*)\\.\\./${moved}" "\\1" linked "${linked}")
  string(REGEX REPLACE "\\]\\(${moved}" "](docs/" linked "${linked}")
  # If the link's text is the name of the file, the name is not repeated.
  string(REGEX REPLACE "\\[`?[A-Za-z/.]+\\.[a-z]+`?\\]${source_only}" "`\\2` in the source tree" linked "${linked}")
  string(REGEX REPLACE "\\[([^][]+)\\]${source_only}" "\\1 (`\\3` in the source tree)" linked "${linked}")
  if(NOT linked STREQUAL text)
    file(WRITE "${page}" "${linked}")
  endif()
endforeach()

# Run by `cmake --install`, after the manual is copied. Links to packaging/ and to openapi.json are changed to point
# into docs/, where these files are installed.

if(NOT IS_ABSOLUTE "${DOCDIR}")
  set(DOCDIR "${CMAKE_INSTALL_PREFIX}/${DOCDIR}")
endif()
file(GLOB pages "$ENV{DESTDIR}${DOCDIR}/README.md" "$ENV{DESTDIR}${DOCDIR}/docs/*.md")
foreach(page IN LISTS pages)
  file(READ "${page}" text)
  string(REGEX REPLACE "\\]\\(\\.\\./(packaging|src/web/endpoints)/" "](" linked "${text}")
  string(REGEX REPLACE "\\]\\((packaging|src/web/endpoints)/" "](docs/" linked "${linked}")
  if(NOT linked STREQUAL text)
    file(WRITE "${page}" "${linked}")
  endif()
endforeach()

# Tests of real processes. Every test_*.py of these folders is run, so a new file needs no line here.
file(GLOB files CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} */test_*.py)
foreach(file ${files})
  string(REGEX REPLACE "^.*/test_(.*)\\.py$" "cluster_\\1" name ${file})
  coracle_pytest(${name} cluster ${file})
endforeach()

# The shape of the tree: who uses whom, which file is built, what no file may hold; what the documentation says
# of the API; the bugs that tests are tried with.

coracle_test(NAME house LABEL house
  COMMAND ${CORACLE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/house.py ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR})
coracle_test(NAME house_finds_violations LABEL house
  COMMAND ${CORACLE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_house.py)
# What the documentation has of routes, parameters, problems and options.
coracle_test(NAME house_docs LABEL house
  COMMAND ${CORACLE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/docs.py ${PROJECT_SOURCE_DIR} $<TARGET_FILE:coracle>)
coracle_test(NAME house_docs_finds_violations LABEL house
  COMMAND ${CORACLE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_docs.py)
# The links of all Markdown files, and the pictures that a script draws.
coracle_test(NAME house_links LABEL house
  COMMAND ${CORACLE_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/links.py ${PROJECT_SOURCE_DIR})
coracle_test(NAME house_links_finds_violations LABEL house
  COMMAND ${CORACLE_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_links.py)
coracle_test(NAME house_pictures LABEL house
  COMMAND ${CORACLE_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_pictures.py)
# How the program was compiled and what it loads, where it is one as users get it.
if(CORACLE_HARDENING AND CMAKE_BUILD_TYPE MATCHES "^Rel" AND NOT CORACLE_SANITIZE)
  coracle_test(NAME house_program LABEL house
    COMMAND ${CORACLE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/program.py $<TARGET_FILE:coracle>)
endif()
# Each bug in test/mutants/ can still be put back in; `make mutants` does so and looks whether it is found.
coracle_test(NAME mutants_apply LABEL house
  COMMAND ${CORACLE_PYTHON} ${PROJECT_SOURCE_DIR}/test/mutants/run.py --check-applies)
set_tests_properties(house house_docs house_docs_finds_violations house_finds_violations mutants_apply PROPERTIES
  ENVIRONMENT "CC=${CMAKE_C_COMPILER};NM=${CMAKE_NM};PYTHONDONTWRITEBYTECODE=1")

# Checks of the tree itself: the modules and their dependencies, the documentation, and the mutants.

coracle_test(NAME structure LABEL structure NEEDS all
  COMMAND ${CORACLE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/structure.py ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR})
coracle_test(NAME structure_finds_violations LABEL structure MEDIUM
  COMMAND ${CORACLE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_structure.py)
# The documentation lists every route, parameter, problem code and option.
coracle_test(NAME structure_docs LABEL structure
  COMMAND ${CORACLE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/docs.py ${PROJECT_SOURCE_DIR} $<TARGET_FILE:coracle>)
coracle_test(NAME structure_docs_finds_violations LABEL structure
  COMMAND ${CORACLE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/test_docs.py)
# The links of all Markdown files, and the pictures that a script draws.
coracle_test(NAME structure_links LABEL structure
  COMMAND ${CORACLE_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/links.py ${PROJECT_SOURCE_DIR})
coracle_test(NAME structure_links_finds_violations LABEL structure
  COMMAND ${CORACLE_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_links.py)
coracle_test(NAME structure_pictures LABEL structure
  COMMAND ${CORACLE_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_pictures.py)
# The README names the functions of the election.
coracle_test(NAME structure_readme LABEL structure
  COMMAND ${CORACLE_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_readme.py)
# GitHub's workflow runs the README's first commands.
coracle_test(NAME structure_workflow LABEL structure
  COMMAND ${CORACLE_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_workflow.py)
# The clients, the console and the documentation list the node's filter operators.
coracle_test(NAME structure_operators LABEL structure
  COMMAND ${CORACLE_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_operators.py)
# One list has the releases' commits.
coracle_test(NAME structure_releases LABEL structure
  COMMAND ${CORACLE_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_releases.py)
# The clients and the console have no code for the nodes of other releases.
coracle_test(NAME structure_one_version LABEL structure
  COMMAND ${CORACLE_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_one_version.py)
# The Python client reads no program's code, and only the listed private names of its libraries.
coracle_test(NAME structure_python_client LABEL structure
  COMMAND ${CORACLE_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/test_python_client.py)
# A release build is hardened, and loads only the expected libraries.
if(CORACLE_HARDENING AND CMAKE_BUILD_TYPE MATCHES "^Rel" AND NOT CORACLE_SANITIZE)
  coracle_test(NAME structure_program LABEL structure
    COMMAND ${CORACLE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/program.py $<TARGET_FILE:coracle>)
endif()
# Each bug in test/mutants/ can still be put back in; `make mutants` does so and checks that it is found.
coracle_test(NAME mutants_apply LABEL structure
  COMMAND ${CORACLE_PYTHON} ${PROJECT_SOURCE_DIR}/test/mutants/run.py --check-applies)
set_tests_properties(structure structure_docs structure_docs_finds_violations structure_finds_violations mutants_apply
  PROPERTIES ENVIRONMENT "CC=${CMAKE_C_COMPILER};NM=${CMAKE_NM};PYTHONDONTWRITEBYTECODE=1")

# The models, as far as they are searched in half a minute; `make model` searches all.
coracle_test(NAME model LABEL model LONG COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/run.sh quick)
set_tests_properties(model PROPERTIES ENVIRONMENT "CC=${CMAKE_C_COMPILER}")

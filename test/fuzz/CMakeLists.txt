# Fuzz targets. In the preset `fuzz` (clang) they are libFuzzer's, which `make fuzz` runs for MINUTES each; in all
# others replay.c takes its place, and a test gives each some random inputs.
#
#     coracle_fuzz(NAME fuzz_log MODULES disk raft base LIBRARIES coracle_fake_files)
#
# NAME       the executable, and its source with .c
# MODULES    the modules it calls
# LIBRARIES  optional: further libraries
# INPUTS     optional: how many random inputs the test gives it; 20000 if not said

add_custom_target(fuzz_targets) # builds them all

# As in the unit tests, this shortens the build. The modules under test keep their options.
add_compile_options("$<$<CONFIG:RelWithDebInfo>:-O1;-g1>")

function(coracle_fuzz)
  cmake_parse_arguments(PARSE_ARGV 0 arg "" "NAME;INPUTS" "MODULES;LIBRARIES")
  if(arg_UNPARSED_ARGUMENTS OR NOT arg_NAME OR NOT arg_MODULES)
    message(FATAL_ERROR "coracle_fuzz(NAME name MODULES module... [LIBRARIES target...] [INPUTS count])")
  endif()
  if(NOT arg_INPUTS)
    set(arg_INPUTS 20000)
  endif()
  add_executable(${arg_NAME} ${arg_NAME}.c)
  list(TRANSFORM arg_MODULES PREPEND Coracle::)
  target_link_libraries(${arg_NAME} PRIVATE ${arg_MODULES} ${arg_LIBRARIES} coracle_invariants)
  coracle_compile(${arg_NAME})
  add_dependencies(fuzz_targets ${arg_NAME})
  if(CORACLE_FUZZ)
    target_link_options(${arg_NAME} PRIVATE -fsanitize=fuzzer)
  else()
    target_sources(${arg_NAME} PRIVATE replay.c)
    coracle_test(NAME ${arg_NAME} LABEL fuzz MEDIUM COMMAND ${arg_NAME} --random ${arg_INPUTS} 1)
    set_tests_properties(${arg_NAME} PROPERTIES REQUIRED_FILES ${CMAKE_CURRENT_SOURCE_DIR}/${arg_NAME}.c) # for `make check`
  endif()
endfunction()

coracle_fuzz(NAME fuzz_command MODULES store base INPUTS 3000)
coracle_fuzz(NAME fuzz_image MODULES store base LIBRARIES PkgConfig::libxxhash)
coracle_fuzz(NAME fuzz_log MODULES disk raft base LIBRARIES coracle_fake_files PkgConfig::libxxhash)
coracle_fuzz(NAME fuzz_meta MODULES disk raft base LIBRARIES coracle_fake_files PkgConfig::libxxhash)
coracle_fuzz(NAME fuzz_snapshot MODULES disk raft base LIBRARIES coracle_fake_files PkgConfig::libxxhash)
coracle_fuzz(NAME fuzz_http MODULES http base)
coracle_fuzz(NAME fuzz_json_check MODULES json base LIBRARIES coracle_json_judge)
coracle_fuzz(NAME fuzz_json_skip MODULES json base INPUTS 5000)
coracle_fuzz(NAME fuzz_columns MODULES json base INPUTS 5000)
coracle_fuzz(NAME fuzz_json_patch MODULES json base LIBRARIES coracle_json_judge)
coracle_fuzz(NAME fuzz_schema MODULES schema json base LIBRARIES coracle_schema_case PkgConfig::jansson INPUTS 5000)
target_sources(fuzz_schema PRIVATE schema_model.c)
coracle_fuzz(NAME fuzz_completion MODULES schema json base LIBRARIES coracle_schema_case INPUTS 3000)
coracle_fuzz(NAME fuzz_backup MODULES endpoints LIBRARIES fake_replica INPUTS 10000)
coracle_fuzz(NAME fuzz_query MODULES query json base)
coracle_fuzz(NAME fuzz_filter MODULES query json base)
coracle_fuzz(NAME fuzz_match MODULES search base LIBRARIES Stemmer::Stemmer INPUTS 2000)
coracle_fuzz(NAME fuzz_csv MODULES csv json base)
coracle_fuzz(NAME fuzz_csv_schema MODULES csv disk schema json base INPUTS 500)
coracle_fuzz(NAME fuzz_import MODULES endpoints LIBRARIES fake_replica INPUTS 10000)
coracle_fuzz(NAME fuzz_import_key MODULES endpoints LIBRARIES fake_replica INPUTS 2000)
coracle_fuzz(NAME fuzz_import_csv MODULES endpoints LIBRARIES fake_replica INPUTS 1000)
coracle_fuzz(NAME fuzz_transaction MODULES endpoints LIBRARIES fake_replica INPUTS 10000)
coracle_fuzz(NAME fuzz_related_change MODULES endpoints LIBRARIES fake_replica INPUTS 1000)
coracle_fuzz(NAME fuzz_relations MODULES endpoints LIBRARIES fake_replica INPUTS 1000)
coracle_fuzz(NAME fuzz_reads MODULES endpoints LIBRARIES fake_replica INPUTS 5000)
coracle_fuzz(NAME fuzz_guesses MODULES endpoints LIBRARIES fake_replica INPUTS 10000)
coracle_fuzz(NAME fuzz_strict MODULES endpoints LIBRARIES fake_replica INPUTS 2000)
coracle_fuzz(NAME fuzz_tokens MODULES endpoints LIBRARIES fake_replica INPUTS 5000)
coracle_fuzz(NAME fuzz_join MODULES join base)
coracle_fuzz(NAME fuzz_frames MODULES peers raft base)
coracle_fuzz(NAME fuzz_raft MODULES peers raft base)
coracle_fuzz(NAME fuzz_url MODULES client base)
coracle_fuzz(NAME fuzz_tls MODULES tls base LIBRARIES certificates INPUTS 500)

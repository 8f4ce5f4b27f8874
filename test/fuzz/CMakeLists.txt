# Fuzz targets. In the preset `fuzz` (clang) they are libFuzzer's, which `make fuzz` runs for MINUTES each; in all
# others replay.c takes its place, and a test gives each some random inputs.
#
#     coracle_fuzz(NAME fuzz_log ROOMS disk raft base LIBRARIES coracle_fake_files)
#
# NAME       the executable, and its source with .c
# ROOMS      the rooms it calls
# LIBRARIES  optional: further libraries
# INPUTS     optional: how many random inputs the test gives it; 20000 if not said

add_custom_target(fuzz_targets) # builds them all

function(coracle_fuzz)
  cmake_parse_arguments(PARSE_ARGV 0 arg "" "NAME;INPUTS" "ROOMS;LIBRARIES")
  if(arg_UNPARSED_ARGUMENTS OR NOT arg_NAME OR NOT arg_ROOMS)
    message(FATAL_ERROR "coracle_fuzz(NAME name ROOMS room... [LIBRARIES target...] [INPUTS count])")
  endif()
  if(NOT arg_INPUTS)
    set(arg_INPUTS 20000)
  endif()
  add_executable(${arg_NAME} ${arg_NAME}.c)
  list(TRANSFORM arg_ROOMS PREPEND Coracle::)
  target_link_libraries(${arg_NAME} PRIVATE ${arg_ROOMS} ${arg_LIBRARIES})
  coracle_compile(${arg_NAME})
  add_dependencies(fuzz_targets ${arg_NAME})
  if(CORACLE_FUZZ)
    target_link_options(${arg_NAME} PRIVATE -fsanitize=fuzzer)
  else()
    target_sources(${arg_NAME} PRIVATE replay.c)
    coracle_test(NAME ${arg_NAME} LABEL fuzz COMMAND ${arg_NAME} --random ${arg_INPUTS} 1)
  endif()
endfunction()

coracle_fuzz(NAME fuzz_command ROOMS store base INPUTS 3000)
coracle_fuzz(NAME fuzz_image ROOMS store base LIBRARIES PkgConfig::libxxhash)
coracle_fuzz(NAME fuzz_log ROOMS disk raft base LIBRARIES coracle_fake_files PkgConfig::libxxhash)
coracle_fuzz(NAME fuzz_meta ROOMS disk raft base LIBRARIES coracle_fake_files PkgConfig::libxxhash)
coracle_fuzz(NAME fuzz_snapshot ROOMS disk raft base LIBRARIES coracle_fake_files PkgConfig::libxxhash)
coracle_fuzz(NAME fuzz_http ROOMS http base)
coracle_fuzz(NAME fuzz_json_check ROOMS json base LIBRARIES coracle_json_judge)
coracle_fuzz(NAME fuzz_json_patch ROOMS json base LIBRARIES coracle_json_judge)
coracle_fuzz(NAME fuzz_backup ROOMS endpoints INPUTS 10000)
coracle_fuzz(NAME fuzz_query ROOMS json base)
coracle_fuzz(NAME fuzz_csv ROOMS csv json base)
coracle_fuzz(NAME fuzz_import ROOMS endpoints INPUTS 10000)
coracle_fuzz(NAME fuzz_import_table ROOMS endpoints INPUTS 1000)
coracle_fuzz(NAME fuzz_transaction ROOMS endpoints INPUTS 10000)
coracle_fuzz(NAME fuzz_tokens ROOMS endpoints INPUTS 5000)
coracle_fuzz(NAME fuzz_join ROOMS join base)
coracle_fuzz(NAME fuzz_url ROOMS client base)
coracle_fuzz(NAME fuzz_tls ROOMS tls base LIBRARIES PkgConfig::libcrypto INPUTS 500)
target_sources(fuzz_tls PRIVATE ${PROJECT_SOURCE_DIR}/test/unit/tls/certificates.c)
target_include_directories(fuzz_tls PRIVATE ${PROJECT_SOURCE_DIR}/test/unit/tls)
foreach(target fuzz_backup fuzz_import fuzz_import_table fuzz_tokens fuzz_transaction)
  target_sources(${target} PRIVATE ${PROJECT_SOURCE_DIR}/test/unit/api/fake_replica.c)
  target_include_directories(${target} PRIVATE ${PROJECT_SOURCE_DIR}/test/unit/api)
endforeach()

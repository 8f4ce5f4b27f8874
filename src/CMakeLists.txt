# Each module is a folder and a static library. It may include and call only the modules that its own CMakeLists.txt
# links; test/structure/structure.py checks that.

# coracle_module(MODULE [TARGET NAME] [GENERATED_SOURCE...]) builds all C files in and below the current folder as the
# library coracle_MODULE, or NAME. Other targets link it as Coracle::MODULE.
function(coracle_module module)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "TARGET" "")
  if(NOT arg_TARGET)
    set(arg_TARGET coracle_${module})
  endif()
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.c)
  add_library(${arg_TARGET} STATIC ${sources} ${arg_UNPARSED_ARGUMENTS})
  add_library(Coracle::${module} ALIAS ${arg_TARGET})
  target_include_directories(${arg_TARGET} PUBLIC
    ${PROJECT_SOURCE_DIR}/src ${PROJECT_SOURCE_DIR}/include ${PROJECT_BINARY_DIR}/include)
  coracle_compile(${arg_TARGET})
endfunction()

# These two are all that the library of the consensus core is made of.
add_subdirectory(base)
add_subdirectory(raft)
if(NOT CORACLE_PROGRAM)
  return()
endif()

add_subdirectory(index)
add_subdirectory(store)
add_subdirectory(json)
add_subdirectory(outbox)
add_subdirectory(peers)
add_subdirectory(clients)
add_subdirectory(disk)
add_subdirectory(offline)
add_subdirectory(http)
add_subdirectory(join)
add_subdirectory(replica)
add_subdirectory(console)
add_subdirectory(auth)
add_subdirectory(watch)
add_subdirectory(query)
add_subdirectory(api)
add_subdirectory(write)
add_subdirectory(bulk)
add_subdirectory(endpoints)
add_subdirectory(node)
add_subdirectory(tls)
add_subdirectory(net)
add_subdirectory(csv)
add_subdirectory(cli)
add_subdirectory(client)
add_subdirectory(cmd)

add_executable(coracle cmd/main.c)
target_link_libraries(coracle PRIVATE Coracle::cmd)
coracle_compile(coracle)
add_dependencies(coracle_endpoints coracle_commit) # and with it the program, which links that module
set_target_properties(coracle PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}) # BUILD/coracle
coracle_manual(coracle ${PROJECT_BINARY_DIR}/man)

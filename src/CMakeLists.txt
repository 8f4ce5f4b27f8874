# Each module is a folder in one of the layers, and a static library. It may include and call only the modules that its
# own CMakeLists.txt links, and none of a higher layer; test/structure/structure.py checks that.

# The layers are on the include path, so an include names only MODULE/FILE.h.
set(layers data cluster web service server tools)
list(TRANSFORM layers PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/)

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
    ${PROJECT_SOURCE_DIR}/src ${layers} ${PROJECT_SOURCE_DIR}/include ${PROJECT_BINARY_DIR}/include)
  coracle_compile(${arg_TARGET})
endfunction()

# These two are all that the library of the consensus core is made of.
add_subdirectory(base)
add_subdirectory(cluster/raft)
if(NOT CORACLE_PROGRAM)
  return()
endif()

file(GLOB modules CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} */*/CMakeLists.txt)
list(TRANSFORM modules REPLACE "/CMakeLists.txt$" "")
list(REMOVE_ITEM modules cluster/raft)
foreach(module ${modules})
  add_subdirectory(${module})
endforeach()

add_executable(coracle tools/cmd/main.c)
target_link_libraries(coracle PRIVATE Coracle::cmd)
coracle_compile(coracle)
add_dependencies(coracle_endpoints coracle_commit) # and with it the program, which links that module
set_target_properties(coracle PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}) # BUILD/coracle
coracle_manual(coracle ${PROJECT_BINARY_DIR}/man)

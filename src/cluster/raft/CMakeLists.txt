coracle_module(raft TARGET coracle_raft_module)
target_link_libraries(coracle_raft_module PRIVATE Coracle::base)

# The same objects are what others embed: libcoracle_raft, which docs/reference/library.md describes. Only what
# coracle/raft.h declares can be seen from outside; what the module needs of base/ is inline.
set_target_properties(coracle_raft_module PROPERTIES
  POSITION_INDEPENDENT_CODE ON
  C_VISIBILITY_PRESET hidden
  INTERPROCEDURAL_OPTIMIZATION OFF) # below they are linked by hand
target_compile_options(coracle_raft_module PRIVATE -fno-lto)

# A static library has no hidden symbols of its own accord: names such as raft_start would meet those of other
# libraries. So its objects become one, in which they are local.
add_custom_command(OUTPUT coracle_raft.o
  COMMAND ${CMAKE_C_COMPILER} -r -nostdlib -o coracle_raft.o $<TARGET_OBJECTS:coracle_raft_module>
  COMMAND ${CMAKE_OBJCOPY} --localize-hidden coracle_raft.o
  DEPENDS coracle_raft_module
  COMMENT "Linking the consensus core into one object"
  COMMAND_EXPAND_LISTS VERBATIM)
add_library(coracle_raft_static STATIC ${CMAKE_CURRENT_BINARY_DIR}/coracle_raft.o)
add_library(coracle_raft_shared SHARED $<TARGET_OBJECTS:coracle_raft_module>)
coracle_sanitize(coracle_raft_shared)
coracle_harden(coracle_raft_shared)
coracle_coverage(coracle_raft_shared)

foreach(kind static shared)
  set_target_properties(coracle_raft_${kind} PROPERTIES
    OUTPUT_NAME coracle_raft
    EXPORT_NAME raft_${kind}
    LINKER_LANGUAGE C
    VERSION ${PROJECT_VERSION}
    SOVERSION 0.1 # the oldest version whose programs run with this library
    ARCHIVE_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib
    LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib)
  target_include_directories(coracle_raft_${kind} INTERFACE
    $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>
    $<BUILD_INTERFACE:${PROJECT_BINARY_DIR}/include> # version.h
    $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
  add_library(CoracleRaft::raft_${kind} ALIAS coracle_raft_${kind})
endforeach()

# The library under the names that docs/reference/library.md gives it: `cmake --build BUILD --target coracle_raft` makes
# both kinds, and CoracleRaft::raft is one of them, as in the installed package. A project that has the source in it
# links the static one unless it says otherwise, so that its program can be copied by itself.
add_custom_target(coracle_raft DEPENDS coracle_raft_static coracle_raft_shared)
if(NOT DEFINED CoracleRaft_USE_STATIC_LIBS)
  set(CoracleRaft_USE_STATIC_LIBS ON)
endif()
if(CoracleRaft_USE_STATIC_LIBS)
  add_library(CoracleRaft::raft ALIAS coracle_raft_static)
else()
  add_library(CoracleRaft::raft ALIAS coracle_raft_shared)
endif()

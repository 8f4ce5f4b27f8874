# coracle_harden(TARGET): what Debian hardens its programs with. A smashed stack ends the process, calls of the C library
# that would write past a buffer too, the program lies at a random address, and nothing can be written where the addresses
# of functions are. test/structure/program.py holds the built program against it.

if(CORACLE_HARDENING)
  include(CheckCCompilerFlag)
  check_c_compiler_flag(-fstack-clash-protection CORACLE_HAS_STACK_CLASH_PROTECTION) # not for every processor
  mark_as_advanced(CORACLE_HAS_STACK_CLASH_PROTECTION)
endif()

function(coracle_harden target)
  if(NOT CORACLE_HARDENING)
    return()
  endif()
  target_compile_options(${target} PRIVATE
    -fstack-protector-strong
    $<$<BOOL:${CORACLE_HAS_STACK_CLASH_PROTECTION}>:-fstack-clash-protection>
    $<$<NOT:$<BOOL:$<TARGET_PROPERTY:POSITION_INDEPENDENT_CODE>>>:-fPIE>)
  # The checked calls need an optimised build; the sanitizers have their own.
  if(NOT CORACLE_SANITIZE)
    target_compile_options(${target} PRIVATE
      "$<$<CONFIG:Release,RelWithDebInfo,MinSizeRel>:-U_FORTIFY_SOURCE;-D_FORTIFY_SOURCE=2>")
  endif()
  get_target_property(type ${target} TYPE)
  target_link_options(${target} PRIVATE -Wl,-z,relro,-z,now $<$<STREQUAL:${type},EXECUTABLE>:-pie>)
endfunction()

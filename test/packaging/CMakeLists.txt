# Configuring and installing, and what a service is installed with: man pages, completion, units. The Debian package
# itself is tried by test/debian/debian_package.sh.
set(needs coracle coracle_raft coracle_manual)
foreach(name packaging purge setup)
  coracle_pytest(${name} structure test_${name}.py BUILD=${PROJECT_BINARY_DIR} CMAKE=${CMAKE_COMMAND} CTEST=${CMAKE_CTEST_COMMAND})
endforeach()

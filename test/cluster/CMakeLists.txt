# Tests of real processes. Every test_*.py of these folders is run, so a new file needs no line here.

set(needs coracle coracle-linearize)

# `make test` runs these.
set(quick_files
  members/test_handshake.py members/test_failover.py members/test_restarts.py
  data/test_documents.py data/test_changes.py transactions/test_anomalies.py recovery/test_backup_safety.py
  manual/test_manual_examples.py manual/test_readme_steps.py)

file(GLOB files CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} */test_*.py)
foreach(file ${files})
  string(REGEX REPLACE "^.*/test_(.*)\\.py$" "cluster_\\1" name ${file})
  coracle_pytest(${name} cluster ${file})
endforeach()

# They mostly wait, so they begin first, and the other tests run beside them. A name without a test is an error here.
list(TRANSFORM quick_files REPLACE "^.*/test_(.*)\\.py$" "cluster_\\1" OUTPUT_VARIABLE names)
set_tests_properties(${names} PROPERTIES COST 100)

# The commit that the program is built from, as CORACLE_COMMIT in base/commit.h. The target coracle_commit writes that
# header at every build, so that it follows the checkout.
#
# In a clone git knows the commit; "-modified" follows it if tracked files have changed. `git archive` writes the commit
# into this file (.gitattributes). Other copies of the source have none, and the text is empty.

if(CMAKE_SCRIPT_MODE_FILE)
  set(commit "$Format:%H$")
  set(changes "")
  if(EXISTS ${SOURCE}/.git)
    # Without its optional locks git writes nothing, so `sudo make install` leaves no file of root's in the clone.
    set(git git --no-optional-locks -C ${SOURCE})
    execute_process(COMMAND ${git} rev-parse HEAD OUTPUT_VARIABLE commit ERROR_QUIET)
    execute_process(COMMAND ${git} status --porcelain --untracked-files=no OUTPUT_VARIABLE changes ERROR_QUIET)
  endif()
  string(REGEX MATCH "^[0-9a-f]+" commit "${commit}")
  string(SUBSTRING "${commit}" 0 8 commit)
  if(changes)
    string(APPEND commit -modified)
  endif()
  file(CONFIGURE OUTPUT ${OUTPUT} CONTENT "#define CORACLE_COMMIT \"${commit}\"\n")
  return()
endif()

set(header ${PROJECT_BINARY_DIR}/include/base/commit.h)
add_custom_target(coracle_commit
  COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR} -DOUTPUT=${header} -P ${CMAKE_CURRENT_LIST_FILE}
  BYPRODUCTS ${header}
  COMMENT "Looking up the commit"
  VERBATIM)

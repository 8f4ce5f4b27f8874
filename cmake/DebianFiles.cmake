# Run by CPack on the files that it is about to pack: gives them the names and the form that Debian's policy asks for.

file(GLOB_RECURSE pages ${CPACK_TEMPORARY_INSTALL_DIRECTORY}/*/usr/share/man/*.1)
file(GLOB docs ${CPACK_TEMPORARY_INSTALL_DIRECTORY}/*/usr/share/doc/coracle)

# Debian's tools parse this file, so it has their format. The changes themselves stay in CHANGELOG.md.
string(TIMESTAMP date "%a, %d %b %Y %H:%M:%S +0000" UTC) # or that of SOURCE_DATE_EPOCH
file(WRITE ${docs}/changelog "coracle (${CPACK_PACKAGE_VERSION}) unstable; urgency=medium

  * Version ${CPACK_PACKAGE_VERSION}. CHANGELOG.md lists the changes.

 -- ${CPACK_PACKAGE_CONTACT}  ${date}
")
execute_process(COMMAND gzip -9nf ${pages} ${docs}/changelog COMMAND_ERROR_IS_FATAL ANY)

# The licence is in the file `copyright`, so the README links to that.
file(REMOVE ${docs}/LICENSE)
file(READ ${docs}/README.md readme)
string(REPLACE "](LICENSE)" "](copyright)" readme "${readme}")
file(WRITE ${docs}/README.md "${readme}")
set(copyright "")
foreach(license ${CPACK_CORACLE_LICENSES})
  file(READ ${license} text)
  if(copyright)
    string(APPEND copyright "\n\nThe program contains llhttp, of which Debian says:\n\n")
  endif()
  string(APPEND copyright "${text}")
endforeach()
if(EXISTS ${docs}/licenses)
  string(APPEND copyright "\nThe program contains libraries. Their licences are in /usr/share/doc/coracle/licenses/.\n")
endif()
file(WRITE ${docs}/copyright "${copyright}")

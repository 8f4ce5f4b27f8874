# Run by `cmake --install`, when the prefix is known: units for systemd, their configuration, and completion for shells.
# Below /usr the configuration is in /etc, below any other prefix in its etc/, as GNUInstallDirs has it. What somebody
# has written into a configuration stays.

function(place variable folder)
  if(IS_ABSOLUTE "${folder}")
    set(${variable} "${folder}" PARENT_SCOPE)
  elseif(folder MATCHES "^etc" AND CMAKE_INSTALL_PREFIX STREQUAL "/usr")
    set(${variable} "/${folder}" PARENT_SCOPE)
  else()
    set(${variable} "${CMAKE_INSTALL_PREFIX}/${folder}" PARENT_SCOPE)
  endif()
endfunction()

place(BINDIR "${CMAKE_INSTALL_BINDIR}")
place(DATADIR "${CMAKE_INSTALL_DATADIR}")
place(SYSCONFDIR "${CMAKE_INSTALL_SYSCONFDIR}")
set(LIBDIR "${CMAKE_INSTALL_PREFIX}/lib") # where systemd looks, whatever the processor
set(destdir "$ENV{DESTDIR}")

file(READ "${PACKAGING}/systemd/sandbox.conf" SANDBOX) # the restrictions that all services share
string(STRIP "${SANDBOX}" SANDBOX)

# write_unit(NAME TEMPLATE): from the variables that the template names.
function(write_unit name template)
  configure_file("${PACKAGING}/systemd/${template}" "${destdir}${LIBDIR}/systemd/system/${name}" @ONLY
    FILE_PERMISSIONS OWNER_READ OWNER_WRITE GROUP_READ WORLD_READ)
  message(STATUS "Installing: ${destdir}${LIBDIR}/systemd/system/${name}")
endfunction()

set(DESCRIPTION "Coracle, a replicated store of JSON documents")
set(AFTER "network-online.target")
set(ENVIRONMENT "Environment=CORACLE_DATA_DIR=%S/coracle/main CORACLE_HTTP=127.0.0.1:8001")
set(ENVIRONMENT_FILE "${SYSCONFDIR}/coracle/coracle.env")
write_unit(coracle.service coracle.service.in)

# Without a word they and the one above are a cluster on this host. That one has port 8001, so it starts first.
set(DESCRIPTION "Coracle, node %i on this host")
set(AFTER "network-online.target coracle.service")
set(ENVIRONMENT "Environment=CORACLE_DATA_DIR=%S/coracle/%i CORACLE_NAME=%l-%i")
set(ENVIRONMENT_FILE "${SYSCONFDIR}/coracle/%i.env")
write_unit(coracle@.service coracle.service.in)

write_unit(coracle-backup.service coracle-backup.service.in)
write_unit(coracle-backup.timer coracle-backup.timer)

file(INSTALL DESTINATION "${LIBDIR}/sysusers.d" TYPE FILE FILES "${PACKAGING}/systemd/coracle.sysusers" RENAME coracle.conf)
if(NOT EXISTS "${destdir}${SYSCONFDIR}/coracle/coracle.env")
  file(INSTALL DESTINATION "${SYSCONFDIR}/coracle" TYPE FILE FILES "${PACKAGING}/coracle.env")
endif()
if(SYSCONFDIR STREQUAL "/etc") # needrestart looks nowhere else
  file(INSTALL DESTINATION /etc/needrestart/conf.d TYPE FILE FILES "${PACKAGING}/debian/needrestart.conf" RENAME coracle.conf)
endif()

set(completion "${PACKAGING}/completion")
set(zsh_folder site-functions)
if(CMAKE_INSTALL_PREFIX STREQUAL "/usr" AND EXISTS /etc/debian_version)
  set(zsh_folder vendor-completions) # where Debian's zsh looks
endif()
file(INSTALL DESTINATION "${DATADIR}/bash-completion/completions" TYPE FILE FILES "${completion}/coracle.bash" RENAME coracle)
file(INSTALL DESTINATION "${DATADIR}/zsh/${zsh_folder}" TYPE FILE FILES "${completion}/_coracle")
file(INSTALL DESTINATION "${DATADIR}/fish/vendor_completions.d" TYPE FILE FILES "${completion}/coracle.fish")

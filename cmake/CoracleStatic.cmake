# What the static program needs beyond the ordinary one. packaging/dist/program.sh configures such a build, with
# CORACLE_STATIC set to the folder of musl and the libraries.

# OpenSSL and SQLite are linked, where the ordinary program loads them.
target_compile_definitions(coracle_tls PRIVATE CORACLE_STATIC)
target_link_libraries(coracle_tls PRIVATE ${libssl_STATIC_LDFLAGS})
target_compile_definitions(coracle_cmd PRIVATE CORACLE_STATIC)
target_link_libraries(coracle_cmd PRIVATE ${sqlite3_LDFLAGS})

set(dist ${PROJECT_SOURCE_DIR}/packaging/dist)
set(tables ${PROJECT_BINARY_DIR}/include/iconv_tables.h)
add_custom_command(OUTPUT ${tables}
  COMMAND python3 ${dist}/iconv_tables.py ${tables}
  DEPENDS ${dist}/iconv_tables.py
  COMMENT "Writing the tables of encodings"
  VERBATIM)
add_custom_target(coracle_iconv_tables DEPENDS ${tables})
add_dependencies(coracle coracle_iconv_tables)
target_sources(coracle PRIVATE ${dist}/iconv.c)
target_link_options(coracle PRIVATE LINKER:--wrap=iconv_open,--wrap=iconv,--wrap=iconv_close)

target_sources(coracle PRIVATE ${dist}/resolver.c)
target_link_options(coracle PRIVATE LINKER:--wrap=gai_strerror)

# These options keep the compiler from calling memcpy() in memcpy().
add_library(coracle_strings OBJECT ${dist}/strings.c)
target_compile_options(coracle_strings PRIVATE -fno-stack-protector -fno-builtin -fno-tree-loop-distribute-patterns)
coracle_warnings(coracle_strings)
target_link_libraries(coracle PRIVATE coracle_strings)
target_link_options(coracle PRIVATE LINKER:--wrap=memcpy,--wrap=memmove,--wrap=memcmp)

install(DIRECTORY ${CORACLE_STATIC}/licenses DESTINATION ${CMAKE_INSTALL_DOCDIR} COMPONENT program)

# musl would give a thread 128 KiB of stack, where glibc gives it 8 MiB.
target_link_options(coracle PRIVATE LINKER:--gc-sections,-z,stack-size=0x800000)

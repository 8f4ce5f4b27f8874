# What the static program needs beyond the ordinary one. packaging/dist/program.sh configures such a build, with
# CORACLE_STATIC set to the folder of musl and the libraries.

# OpenSSL is linked, where the ordinary program loads it.
target_compile_definitions(coracle_tls PRIVATE CORACLE_STATIC)
target_link_libraries(coracle_tls PRIVATE ${libssl_STATIC_LDFLAGS})

set(dist ${PROJECT_SOURCE_DIR}/packaging/dist)
set(tables ${PROJECT_BINARY_DIR}/include/iconv_tables.h)
add_custom_command(OUTPUT ${tables}
  COMMAND python3 ${dist}/iconv_tables.py ${tables}
  DEPENDS ${dist}/iconv_tables.py
  COMMENT "Writing the tables of encodings"
  VERBATIM)
target_sources(coracle PRIVATE ${dist}/iconv.c ${tables})
target_link_options(coracle PRIVATE LINKER:--wrap=iconv_open,--wrap=iconv,--wrap=iconv_close)

# musl would give a thread 128 KiB of stack, where glibc gives it 8 MiB.
target_link_options(coracle PRIVATE LINKER:--gc-sections,-z,stack-size=0x800000)

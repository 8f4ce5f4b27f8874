# coracle_embed(TARGET FILE SYMBOL [AS_IS]): the bytes of FILE as constants of the target, for
#
#     extern const unsigned char SYMBOL[];
#     extern const size_t SYMBOL_bytes;
#     extern const char SYMBOL_hash[]; // of the bytes, in hexadecimal
#
# which some header has to declare. The C is made again whenever FILE or this file changes.
#
# Of .js, .css and .html the comments and the indentation stay behind: browsers need neither. So no string of theirs may span
# lines, or hold what looks like a comment. AS_IS keeps a file whole, for people to read.
#
# Run as a script (cmake -DINPUT= -DOUTPUT= -DSYMBOL= -P) it is what makes that C.

if(CMAKE_SCRIPT_MODE_FILE)
  if(INPUT MATCHES "\\.(js|css|html)$" AND NOT MODE STREQUAL "AS_IS")
    file(READ ${INPUT} text)
    string(REGEX REPLACE "/\\*([^*]|\\*+[^*/])*\\*+/" "" text "\n${text}")
    string(REGEX REPLACE "\n *//[^\n]*" "" text "${text}")
    string(REGEX REPLACE "\n[ \n]+" "\n" text "${text}")
    file(WRITE ${OUTPUT}.text "${text}")
    file(READ ${OUTPUT}.text hex HEX)
  else()
    file(READ ${INPUT} hex HEX)
  endif()
  string(REGEX REPLACE "(..)" "0x\\1," bytes "${hex}")
  string(REGEX REPLACE "(................................................................................)" "\\1\n"
    bytes "${bytes}") # 16 a line
  get_filename_component(name ${INPUT} NAME)
  file(SHA256 ${INPUT} hash)
  string(SUBSTRING ${hash} 0 32 hash)
  file(WRITE ${OUTPUT} "/* ${name}, made by CoracleEmbed.cmake. */
#include <stddef.h>

extern const unsigned char ${SYMBOL}[];
extern const size_t ${SYMBOL}_bytes;
extern const char ${SYMBOL}_hash[];

const unsigned char ${SYMBOL}[] = {
${bytes}
};
const size_t ${SYMBOL}_bytes = sizeof ${SYMBOL};
const char ${SYMBOL}_hash[] = \"${hash}\";
")
  return()
endif()

set(CORACLE_EMBED_SCRIPT ${CMAKE_CURRENT_LIST_FILE})

function(coracle_embed target file symbol)
  set(output ${CMAKE_CURRENT_BINARY_DIR}/${symbol}.c)
  add_custom_command(OUTPUT ${output}
    COMMAND ${CMAKE_COMMAND} -DINPUT=${file} -DOUTPUT=${output} -DSYMBOL=${symbol} -DMODE=${ARGN}
      -P ${CORACLE_EMBED_SCRIPT}
    DEPENDS ${file} ${CORACLE_EMBED_SCRIPT}
    COMMENT "Embedding ${file}"
    VERBATIM)
  target_sources(${target} PRIVATE ${output})
endfunction()

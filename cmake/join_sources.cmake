# Joins the sources of a client into the one file that a node serves:
#
#     cmake -DINPUT=sdk/js/coracle.js -DOUTPUT=client.js -P join_sources.cmake
#
# INPUT is the package's main file, in JavaScript or Python. Each source follows those that it imports. So the sources
# must not import each other in a circle or rename what they import, and their top-level names must differ.

cmake_minimum_required(VERSION 3.22)

cmake_path(GET INPUT EXTENSION extension)
if(extension STREQUAL ".js")
  set(own_import "\n(import|export) {[^}]*} from '([^']+)\\.js'")
  set(header "^(//[^\n]*\n)+")
else()
  set(own_import "\n(from) \\.([a-z_]+) import")
  set(header "^\"\"\"([^\"]|\"[^\"])*\"\"\"\n")
endif()

# Returns the text without what ties it to other files of the package.
function(without_imports file text result)
  if(extension STREQUAL ".js")
    string(REGEX REPLACE "\nimport {[^}]*} from '[^']+';|\n/\\*\\* @import [^\n]*" "" text "${text}")
    if(file STREQUAL INPUT)
      string(REGEX REPLACE "} from '[^']+';" "};" text "${text}")
    else()
      string(REPLACE "\nexport " "\n" text "${text}")
    endif()
    string(REGEX REPLACE "\n\n+" "\n\n" text "${text}")
  else()
    set(import "from \\.[a-z_]+ import (\\([^)]*\\)|[^\n]*)")
    string(REGEX REPLACE "\n${import}|\nfrom __future__ import annotations\n" "" text "${text}")
    string(REGEX REPLACE "\n( +)${import}" "\n\\1pass" text "${text}") # under `if TYPE_CHECKING:`
  endif()
  set(${result} "${text}" PARENT_SCOPE)
endfunction()

function(append file text)
  set_property(GLOBAL APPEND PROPERTY seen ${file})
  cmake_path(GET file PARENT_PATH folder)
  string(REGEX MATCHALL "${own_import}" imports "${text}")
  foreach(import ${imports})
    string(REGEX MATCH "${own_import}" import "${import}")
    cmake_path(SET imported NORMALIZE ${folder}/${CMAKE_MATCH_2}${extension})
    get_property(seen GLOBAL PROPERTY seen)
    if(NOT imported IN_LIST seen)
      file(READ ${imported} imported_text)
      append(${imported} "${imported_text}")
    endif()
  endforeach()
  without_imports(${file} "${text}" text)
  file(APPEND ${OUTPUT} "\n${text}")
endfunction()

# The main file's opening comment stays at the top.
file(READ ${INPUT} main)
string(REGEX MATCH "${header}" top "${main}")
string(LENGTH "${top}" length)
string(SUBSTRING "${main}" ${length} -1 main)
file(WRITE ${OUTPUT} "${top}")
if(extension STREQUAL ".py")
  file(APPEND ${OUTPUT} "\nfrom __future__ import annotations\n")
endif()
append(${INPUT} "${main}")

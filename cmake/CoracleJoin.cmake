# coracle_join(OUTPUT ENTRY [FIRST...]): ENTRY and all JavaScript modules that it imports, as one file. A browser asks for
# each file by itself, which would hold up the first view.
#
# Each module stays a function of its own, so modules may use the same names. FIRST are joined files that are there
# already, in their order: their modules are imported from them and not taken again, so that there is one of each.
#
# It knows what the modules of src/web/console/ are written with: `import { a } from './b.js';` and `export { a } from './b.js';`
# on one line, and `export` before a function, a class or a const. A module is known by the name of its file, so no two
# folders may use the same name.

set(IMPORT "(import|export) ({[^}\n]*}) from '[./a-z_]*/([a-z_]+)\\.js'")

# Sets path_of_NAME for each module in the folder and below it.
function(coracle_find_modules folder)
  file(GLOB_RECURSE paths ${folder}/*.js)
  foreach(path IN LISTS paths)
    get_filename_component(name ${path} NAME_WE)
    if(DEFINED path_of_${name})
      message(FATAL_ERROR "${path} and ${path_of_${name}} have the same name. Rename one of them.")
    endif()
    set(path_of_${name} ${path})
    set(path_of_${name} ${path} PARENT_SCOPE)
  endforeach()
endfunction()

# Puts the modules that `name` imports before it.
function(coracle_modules name list)
  file(READ ${path_of_${name}} text)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${path_of_${name}})
  string(REGEX MATCHALL "\n${IMPORT}" lines "\n${text}")
  foreach(line IN LISTS lines)
    string(REGEX REPLACE "\n${IMPORT}" "\\3" other "${line}")
    if(NOT other IN_LIST ${list})
      coracle_modules(${other} ${list})
    endif()
  endforeach()
  set(${list} ${${list}} ${name} PARENT_SCOPE)
endfunction()

function(coracle_join output entry)
  get_filename_component(folder ${entry} DIRECTORY)
  get_filename_component(entry ${entry} NAME_WE)
  coracle_find_modules(${folder})
  set(there "")
  set(joined "")
  foreach(file IN LISTS ARGN)
    get_filename_component(first ${file} NAME_WE)
    set(names ${there})
    coracle_modules(${first} names)
    list(REMOVE_ITEM names "" ${there})
    list(APPEND there ${names})
    list(TRANSFORM names PREPEND "$")
    list(JOIN names ", " names)
    string(APPEND joined "import { ${names} } from './${first}.js';\n")
  endforeach()
  set(modules ${there})
  coracle_modules(${entry} modules)
  list(REMOVE_ITEM modules "" ${there})
  foreach(module IN LISTS modules)
    file(READ ${path_of_${module}} text)
    set(text "\n${text}")
    string(REGEX MATCHALL "\nexport ({[^}\n]*}|[a-z* ]+ [A-Za-z_]+)" exports "${text}")
    list(TRANSFORM exports REPLACE "[{}]|\n(export|async|function\\*?|class|const| )+ " "")
    list(JOIN exports ", " exports)
    string(REGEX REPLACE "\n${IMPORT}" "\nconst \\2 = $\\3" text "${text}")
    string(REGEX REPLACE "\nexport " "\n" text "${text}")
    string(REPLACE "import('../" "import('./" text "${text}") # the joined files are served from one folder
    if(text MATCHES "\n(import [^\n]*)")
      message(FATAL_ERROR "${module}.js: \"${CMAKE_MATCH_1}\" is a form of import that CoracleJoin.cmake does not know.")
    endif()
    string(APPEND joined "const $${module} = (() => {${text}return { ${exports} };\n})();\n")
  endforeach()
  if(exports)
    string(APPEND joined "export const { ${exports} } = $${entry};\n")
  endif()
  list(TRANSFORM modules PREPEND "$")
  list(JOIN modules ", " modules)
  file(CONFIGURE OUTPUT ${output} CONTENT "${joined}export { ${modules} };\n" @ONLY)
endfunction()

# Completion of coracle(1) for bash. The program itself tells its commands, options and values, as src/tools/terminal/manual.h has
# it. What it prints is compared and copied, and never evaluated.

# What may stand where "disk|memory" or "PATH" does.
_coracle_value() {
  local choice
  local -a choices=()
  COMPREPLY=()
  case $1 in
  *'|'*)
    IFS='|' read -r -a choices <<<"$1"
    for choice in "${choices[@]}"; do
      if [[ $choice == "$2"* ]]; then COMPREPLY+=("$choice"); fi
    done
    ;;
  *PATH* | *FILE* | *DATA*)
    compopt -o filenames 2>/dev/null
    mapfile -t COMPREPLY < <(compgen -f -- "$2")
    ;;
  esac
}

_coracle() {
  local current=$2 previous=$3 word value i
  local -a question=(--help=words)
  COMPREPLY=()
  # The words after "coracle lock NAME --" are a command and its files.
  for ((i = 2; i < COMP_CWORD; i++)); do
    if [[ ${COMP_WORDS[1]} != lock || ${COMP_WORDS[i]} != -- ]]; then continue; fi
    if ((i + 1 == COMP_CWORD)) && [[ $current != */* ]]; then
      mapfile -t COMPREPLY < <(compgen -c -- "$current" | sort -u)
    else
      _coracle_value FILE "$current"
    fi
    return
  done
  # "--storage=disk" comes as three words.
  if [[ $current == = ]]; then
    current=
  elif [[ $previous == = ]]; then
    previous=${COMP_WORDS[COMP_CWORD - 2]}
  fi
  if ((COMP_CWORD > 1)); then question=("${COMP_WORDS[1]}" --help=words); fi

  while IFS=$'\t' read -r word value _; do
    if [[ $word == "$previous" && $value != - ]]; then
      _coracle_value "$value" "$current"
      return
    elif [[ $word != - ]]; then
      if [[ $word == "$current"* ]]; then COMPREPLY+=("$word"); fi
    elif [[ $current != -* ]]; then
      _coracle_value "$value" "$current" # the argument comes last
    fi
  done < <(coracle "${question[@]}" 2>/dev/null)
}

complete -F _coracle coracle

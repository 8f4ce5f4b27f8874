# Completion of coracle(1) for fish. The program itself tells its commands, options and values, as src/tools/terminal/manual.h has it.

function __coracle_value -d 'What may stand where "disk|memory" or "PATH" does'
    if string match -q '*|*' -- $argv[1]
        string split '|' -- $argv[1]
    else if string match -qr 'PATH|FILE|DATA' -- $argv[1]
        __fish_complete_path (commandline -ct)
    end
end

function __coracle
    set -l typed (commandline -opc)
    if test "$typed[2]" = lock; and set -l dashes (contains --index -- -- $typed) # another command follows
        set -e typed[1..$dashes]
        complete -C (string join ' ' -- (string escape -- $typed) (commandline -ct))
        return
    end
    set -l question --help=words
    if test (count $typed) -gt 1
        set question $typed[2] --help=words
    end
    set -l found
    for line in (coracle $question 2>/dev/null)
        set -l row (string split \t -- $line)
        if test "$row[1]" = "$typed[-1]" -a "$row[2]" != -
            __coracle_value $row[2]
            return
        else if test "$row[1]" != -
            set -a found $row[1]\t$row[3]
        else
            set -a found (__coracle_value $row[2])
        end
    end
    string join \n -- $found
end

complete -c coracle -f -a '(__coracle)'

/* The help of the commands for backups, the history and recovery. */
#include "cmd/help/texts.h"

#define COMMON_DATA_DIR                                                                                      \
  { "data-dir", "The node's data directory, if you have chosen one." }

const struct command_help BACKUP_HELP = {
    .examples =
        {
            {"Save all documents and declarations", "coracle backup shop.ndjson"},
            {"Compress the backup", "coracle backup | gzip >shop.ndjson.gz"},
            {"Keep the last seven backups in a directory, with the tokens",
             "coracle backup ./backups --keep 7 --tokens"},
        },
    .common =
        {
            {"overwrite", "Replace FILE if it exists."},
            {"tokens", "Also save the tokens, as hashes."},
            {"keep", "FILE is a directory, which keeps the last N backups."},
            {"then", "Run this shell command on the complete backup, whose path is in $CORACLE_BACKUP_FILE."},
            COMMON_NODE,
        },
};

const struct command_help RESTORE_HELP = {
    .about = "Restores a file of 'coracle backup' into an empty cluster, or with --tables beside other data. "
             "FILE may be - for standard input. To take back a recent mistake, 'coracle undo' is easier.",
    .examples =
        {
            {"Check a backup. This needs no cluster", "coracle restore shop.ndjson --check"},
            {"Restore it into an empty cluster", "coracle restore shop.ndjson"},
            {"Bring back the missing orders, and keep all that exist",
             "coracle restore shop.ndjson --tables orders --existing keep"},
        },
    .common =
        {
            {"tables", "Restore only these collections."},
            {"tokens", "Also restore the tokens, as a new cluster needs."},
            {"existing", "What to do with existing documents. Default: fail."},
            COMMON_DRY_RUN,
            {"check", "Only check that the backup is complete."},
            COMMON_YES,
            COMMON_NODE,
        },
};

const struct command_help HISTORY_HELP = {
    .about =
        "Shows what has changed, when, and by which token. 'coracle undo' takes the numbers that it shows. "
        "Run it on the host of any node, with sudo if the node is a service.",
    .examples =
        {
            {"Show the last changes of all collections", "coracle history"},
            {"Show the last changes of the orders", "coracle history orders --limit 5"},
            {"Show the versions of one document", "coracle history products 1"},
        },
    .common =
        {
            {"since", "Only changes after this revision or time, such as 14:30 or '10 minutes ago'."},
            {"until", "Only changes up to this revision or time."},
            {"token", "Only the writes of this token."},
            {"limit", "The most rows to show. Default: 20."},
            COMMON_DATA_DIR,
            COMMON_JSON,
        },
};

const struct command_help UNDO_HELP = {
    .about =
        "Takes back one change, such as a bulk update, an import or a drop, and keeps all other writes. The "
        "command that made the change has printed its NUMBER. 'coracle undo' alone lists the last changes "
        "with their numbers. It counts the documents, and asks before it writes. Run it on the host of any "
        "node, with sudo if the node is a service.",
    .examples =
        {
            {"See what taking back change 129 would do", "coracle undo 129 --dry-run --diff"},
            {"Take it back", "coracle undo 129"},
            {"Put one document back to how it was at 14:30", "coracle undo products 1 --to 14:30"},
        },
    .common =
        {
            COMMON_DRY_RUN,
            {"diff", "First show each change."},
            COMMON_YES_FOR_SCRIPTS,
            {"where", "Take back only the documents that matched this."},
            {"revert-repeated", "Also take back values that a later write may have meant."},
            {"subtract", "Subtract the mistake from these fields, if they were only incremented since."},
            {"to", "Instead of NUMBER: the revision or time to go back to, for a collection or a document."},
            {"until", "With --to: the end of a period. Later writes stay."},
            COMMON_DATA_DIR,
            COMMON_NODE,
        },
};

const struct command_help FORGET_HELP = {
    .examples =
        {
            {"After deleting a customer, erase every trace from the nodes", "coracle forget"},
            {"See whether all nodes have finished", "coracle forget --check"},
        },
    .common =
        {
            {"check", "Only show which nodes have finished the last forget."},
            COMMON_YES,
            COMMON_JSON,
            COMMON_NODE,
        },
};

const struct command_help INSPECT_HELP = {
    .examples =
        {
            {"Check the data directory of the service", "sudo coracle inspect /var/lib/coracle/main"},
            {"Print the first ten entries of its log",
             "sudo coracle inspect /var/lib/coracle/main --log --to 10"},
        },
    .common =
        {
            {"log", "Print the Raft log, one entry on each line."},
            {"from", "With --log: the first entry to print."},
            {"to", "With --log: the last entry to print."},
            COMMON_JSON,
        },
};

const struct command_help RECOVER_HELP = {
    .about =
        "Makes a node the only voter of a new cluster, after most nodes are lost for good. Its data "
        "directory, "
        "DATA, may lack the latest writes, so bring a lost node back if you can. The command shows what will "
        "be kept and lost, and asks. To take back a wrong write, use 'coracle undo'.",
    .examples =
        {
            {"Practise on a copy. The node keeps running",
             "sudo coracle recover /var/lib/coracle/main --into /var/lib/coracle/drill"},
            {"Continue from this node alone. This cannot be taken back",
             "sudo systemctl stop coracle\n"
             "sudo coracle recover /var/lib/coracle/main\n"
             "sudo systemctl start coracle"},
        },
    .common =
        {
            {"into", "Make the new cluster in DIR, and leave DATA unchanged."},
            {"until", "Recover the documents as of this revision or time."},
            COMMON_YES,
        },
};

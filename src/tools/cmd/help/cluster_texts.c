/* The help of the commands that watch and change a cluster. */
#include "cmd/help/texts.h"

const struct command_help STATUS_HELP = {
    .about =
        "Shows whether a cluster accepts writes, its leader, the state of each node, and any problems with "
        "their fixes. The exit status is 0 if the cluster accepts writes, otherwise 1.",
    .examples =
        {
            {"Show the cluster on this host", "coracle status"},
            {"Ask another node, and refresh every second", "coracle status --node 127.0.0.1:8002 --watch"},
            {"Check from a script or cron", "coracle status --check && echo 'All is well'"},
        },
    .common =
        {
            {"watch", "Refresh every second, until Ctrl-C or q."},
            {"check", "Print only problems, and exit with 1 if there are any."},
            {"ready", "Only ask whether this node can answer reads."},
            COMMON_JSON,
            COMMON_NODE,
        },
};

const struct command_help TOP_HELP = {
    .examples =
        {
            {"Watch the busiest requests, until Ctrl-C or q", "coracle top"},
            {"Print all requests since the nodes started, once", "coracle top --all --once"},
        },
    .common =
        {
            {"seconds", "Show the requests of the last N seconds. Default: 60."},
            {"all", "Show all requests since the nodes started."},
            {"once", "Print the page once."},
            COMMON_JSON,
            COMMON_NODE,
        },
};

const struct command_help DOCTOR_HELP = {
    .examples =
        {
            {"Check this host for a node without options", "coracle doctor"},
            {"Check it for a node with these options",
             "coracle doctor --http 127.0.0.1:8002 --data-dir ./data"},
            {"Check the service, with its settings",
             "sudo sh -ac '. /etc/coracle/coracle.env; coracle doctor'"},
        },
    .common =
        {
            {"http", "The node's address for clients."},
            {"data-dir", "The node's data directory."},
            {"election", "The node's UDP address for elections."},
            {"peers", "The --election addresses of all nodes."},
            {"secret-file", "The file with the cluster's secret."},
            COMMON_JSON,
        },
};

const struct command_help MEMBERS_HELP = {
    .examples =
        {
            {"List the members", "coracle members"},
            {"Ask another node, and print JSON", "coracle members --node 127.0.0.1:8002 --json"},
        },
    .common = {COMMON_JSON, COMMON_NODE},
};

const struct command_help REMOVE_HELP = {
    .about =
        "Removes a node from its cluster, so that it no longer counts towards the majority. It asks if the "
        "node is running. 'coracle members' shows the names. To delete documents, use 'coracle delete'.",
    .examples =
        {
            {"Remove a node whose host is gone", "coracle remove db6"},
            {"Shrink a cluster from five nodes to three", "coracle remove db4 db5\ncoracle resize 3"},
        },
    .common = {COMMON_YES, COMMON_JSON, COMMON_NODE},
};

const struct command_help RESIZE_HELP = {
    .examples =
        {
            {"After starting two more nodes, let five vote, so that two may fail", "coracle resize 5"},
            {"Go back to three voters", "coracle resize 3"},
        },
    .common = {COMMON_YES, COMMON_JSON, COMMON_NODE},
};

const struct command_help LEAD_HELP = {
    .examples =
        {
            {"Make the node db2 the leader", "coracle lead db2"},
            {"Hand over to any follower, before work on the leader's host", "coracle lead"},
        },
    .common = {COMMON_JSON, COMMON_NODE},
};

const struct command_help UPGRADE_HELP = {
    .about =
        "Shows which nodes still run an older release; it installs nothing. An upgraded cluster can go back "
        "to the older release until you pass --finish, which some new features need.",
    .examples =
        {
            {"See how far the upgrade has come", "coracle upgrade"},
            {"Finish it, once all nodes run the new release", "coracle upgrade --finish"},
        },
    .common =
        {
            {"finish", "Raise the cluster's protocol version. This cannot be taken back."},
            COMMON_YES,
            COMMON_JSON,
            COMMON_NODE,
        },
};

const struct command_help TOKEN_HELP = {
    .about =
        "Manages access tokens and their permissions. Clients send 'Authorization: Bearer TOKEN', and "
        "commands read CORACLE_TOKEN. Requests without a token have the permission of 'anyone', which by "
        "default may do everything on loopback, and nothing beyond it.",
    .examples =
        {
            {"Make a token for yourself", "coracle token add admin --may manage >admin.token"},
            {"Make one for an application, which may write two tables",
             "coracle token add shop --may write --collections orders,customers >shop.token"},
            {"Reject all requests that have no token", "coracle token set anyone --may nothing"},
            {"Use your token", "CORACLE_TOKEN=$(cat admin.token) coracle token list"},
        },
    .common =
        {
            {"may", "The permission. Each includes those before it."},
            {"collections", "Limit the token to these collections."},
            {"expires-in", "The time until the token expires, such as 30d."},
            COMMON_JSON,
            COMMON_NODE,
        },
};

const struct command_help SECRET_HELP = {
    .examples =
        {
            {"Write a secret to a new file, which you then copy to each host",
             "coracle secret generate ./secret"},
            {"Print a secret, for a container's store of secrets", "coracle secret generate"},
        },
};

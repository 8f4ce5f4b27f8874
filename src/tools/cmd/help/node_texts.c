/* The help of the commands that run nodes. */
#include "cmd/help/texts.h"

const struct command_help SERVE_HELP = {
    .about = "Runs one node until Ctrl-C or SIGTERM. Nodes on one host form a cluster by themselves. For "
             "several hosts, 'coracle setup' is the easiest way.",
    .examples =
        {
            {"Run a node at 127.0.0.1:8001. Do this in three terminals for a cluster", "coracle serve"},
            {"Choose the port and the data directory",
             "coracle serve --http 127.0.0.1:8002 --data-dir ./data"},
            {"Run an empty node for tests, which prints its URL", "coracle serve --temporary"},
            {"Run the node db1 of three hosts, which all have the same secret file",
             "coracle serve --election db1:8000 --peers db1:8000,db2:8000,db3:8000 \\\n"
             "  --http 0.0.0.0:8001 --advertise db1 --secret-file secret"},
        },
    .common =
        {
            {"http", "The address for clients. Default: 127.0.0.1 and the first free port from 8001."},
            {"data-dir", "Where the node keeps its data. Default: ~/.local/share/coracle/NAME."},
            {"name", "The node's unique name. Default: HOSTNAME-PORT."},
            {"election",
             "The UDP address for elections. Nodes that share it form a cluster. Default: 127.0.0.1:8000."},
            {"peers", "For several hosts: all nodes' --election addresses."},
            {"secret-file", "The cluster's secret, from 'coracle secret generate'."},
            {"open", "Need no token, even beyond loopback."},
            {"temporary", "Run alone on a free port, and keep nothing on disk."},
            {"log-requests", "Log each request."},
        },
};

const struct command_help SETUP_HELP = {
    .about = "Makes this host a node of a cluster with tokens, TLS and nightly backups. It writes files in "
             "/etc/coracle and starts the service. It can be repeated, and never deletes documents.",
    .examples =
        {
            {"On db1: begin a cluster of three hosts, and print its first token",
             "sudo coracle setup db1 db2 db3"},
            {"On db1: add the other hosts",
             "sudo coracle setup --invite | ssh root@db2 coracle setup --join -\n"
             "sudo coracle setup --invite | ssh root@db3 coracle setup --join -"},
            {"On db1: add db4 as a standby",
             "sudo coracle setup --invite | ssh root@db4 coracle setup --join - --standby"},
        },
    .common =
        {
            {"invite", "Print the cluster's join file. Keep it private."},
            {"join", "Join the cluster of this file; - is standard input."},
            {"standby", "With --join: become a copy that never votes."},
            {"keep-data", "Begin with the documents of this host's single node."},
            {"dry-run", "Make all checks, but change nothing."},
        },
};

const struct command_help DEMO_HELP = {
    .examples =
        {
            {"Watch the demo, and then try the cluster", "coracle demo"},
            {"Use five nodes, and exit at the end", "coracle demo --nodes 5 --once --pause 0"},
        },
    .common =
        {
            {"nodes", "How many nodes to start. Default: 3."},
            {"pause", "The wait between the parts. Default: 2s."},
            {"once", "Exit after the demonstration."},
        },
};

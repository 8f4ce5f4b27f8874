/* The help of the commands for documents. */
#include "cmd/help/texts.h"

#define COMMON_WHERE_ONE                                                                                     \
  { "where", "A document that does not match this filter counts as missing." }
#define COMMON_WHERE                                                                                         \
  {                                                                                                          \
    "where", "All documents that match, or with an ID, only if it matches. May be repeated. 'coracle list "  \
             "--help' explains "                                                                             \
             "filters."                                                                                      \
  }
#define COMMON_IF_REVISION                                                                                   \
  { "if-revision", "Succeed only if the document has this revision." }
#define COMMON_EXPIRES_IN                                                                                    \
  { "expires-in", "Delete the document after this time, such as 30m." }

const struct command_help GET_HELP = {
    .about = "Prints the document with this id. To find documents by other fields, use 'coracle list'.",
    .examples =
        {
            {"Print customer 1", "coracle get customers 1"},
            {"Print a product with its revision, as JSON", "coracle get products 1 --with-revision --json"},
        },
    .common =
        {
            COMMON_WHERE_ONE,
            {"with-revision", "Print the revision too, for a later --if-revision."},
            COMMON_JSON_AS_IN_PIPE,
            COMMON_NODE,
        },
};

const struct command_help ADD_HELP = {
    .about = "Adds a JSON document, and prints its id. The node chooses the id, unless the document has one. "
             "You do not have to create the collection first.",
    .examples =
        {
            {"Add an order. The table fills in the other fields",
             "coracle add orders '{\"customerId\": 1, \"productId\": 1, \"quantity\": 2}'"},
            {"Read the document from standard input",
             "echo '{\"text\": \"Order more oars\"}' | coracle add notes"},
            {"Add a document that expires", "coracle add sessions '{\"customerId\": 1}' --expires-in 30m"},
        },
    .common = {COMMON_EXPIRES_IN, COMMON_JSON_AS_IN_PIPE, COMMON_NODE},
};

const struct command_help PUT_HELP = {
    .about = "Creates or replaces the whole document with this id. The JSON is an argument, or comes on "
             "standard input. To change only some fields, use 'coracle patch'.",
    .examples =
        {
            {"Store a document under an id of your choice",
             "coracle put settings shop '{\"currency\": \"EUR\"}'"},
            {"Create a document, but never replace one",
             "coracle put coupons SPRING '{\"percent\": 10}' --if-missing --expires-in 7d"},
        },
    .common =
        {
            COMMON_WHERE_ONE,
            {"if-missing", "Succeed only if the document does not exist."},
            COMMON_IF_REVISION,
            COMMON_EXPIRES_IN,
            COMMON_JSON_AS_IN_PIPE,
            COMMON_NODE,
        },
};

const struct command_help PATCH_HELP = {
    .about = "Updates some fields of a document. An object sets fields, and null removes one. An array is a "
             "JSON patch. With --where and no ID it is a bulk update, which counts the matches, asks, and "
             "prints the command that undoes it.",
    .examples =
        {
            {"Set one field", "coracle patch products 1 '{\"price\": 14}'"},
            {"Take one from the stock, atomically",
             "coracle patch products 1 '[{\"op\":\"increment\",\"path\":\"/stock\",\"value\":-1}]'"},
            {"Bulk update: mark all paid orders as shipped",
             "coracle patch orders --where status:eq=paid '{\"status\": \"shipped\"}'"},
        },
    .common =
        {
            COMMON_WHERE,
            COMMON_DRY_RUN,
            COMMON_YES_FOR_SCRIPTS,
            {"create", "If the document is missing, patch an empty one."},
            COMMON_IF_REVISION,
            COMMON_JSON_AS_IN_PIPE,
            COMMON_NODE,
        },
};

const struct command_help DELETE_HELP = {
    .about = "Deletes one document. With --where and no ID it counts the matches, asks, deletes them, and "
             "prints the command that brings them back. To empty a collection, use 'coracle drop'.",
    .examples =
        {
            {"Delete one order", "coracle delete orders 1"},
            {"See what a delete would take, including the orders that refer to it",
             "coracle delete customers --where city:eq=Leeds --dry-run"},
            {"Delete all shipped orders", "coracle delete orders --where status:eq=shipped"},
        },
    .common = {COMMON_WHERE, COMMON_DRY_RUN, COMMON_YES_FOR_SCRIPTS, COMMON_IF_REVISION,
               COMMON_JSON_AS_IN_PIPE, COMMON_NODE},
};

const struct command_help LIST_HELP = {
    .about = "Queries a collection: prints the documents that match all filters. A filter is "
             "FIELD:OPERATOR=VALUE, or JSON. Without arguments, it lists the collections.",
    .examples =
        {
            {"The three most expensive products under 50",
             "coracle list products price:lt=50 --sort -price --limit 3"},
            {"The open orders, each with its customer",
             "coracle list orders status:eq=open --fields id,quantity,customer.name \\\n"
             "  --join '{\"customer\": {\"one\": \"customers\", \"by\": \"customerId\"}}'"},
            {"The revenue of each product, with the greatest first",
             "coracle list orders --group product.name --sum revenue --sort -sum.revenue \\\n"
             "  --join '{\"product\": {\"one\": \"products\", \"by\": \"productId\"}}' \\\n"
             "  --compute '{\"revenue\": {\"times\": [\"quantity\", \"product.price\"]}}'"},
        },
    .common =
        {
            {"sort", "Order by these fields; -FIELD reverses the order."},
            {"limit", "Print at most this many."},
            {"fields", "Print only these fields."},
            COMMON_SEARCH,
            {"join", "Add related documents, or their count or total."},
            {"compute", "Add fields that are computed from others."},
            {"group", "Count by these fields, or add totals such as --sum."},
            {"explain", "Show the query's plan, and which index would help."},
            COMMON_JSON_AS_IN_PIPE,
            COMMON_NODE,
        },
};

const struct command_help COUNT_HELP = {
    .about = "Prints the number of documents that match all filters. 'coracle list --help' explains filters.",
    .examples =
        {
            {"Count all orders", "coracle count orders"},
            {"Count the open orders of more than one item",
             "coracle count orders status:eq=open quantity:gt=1"},
            {"Give the filter as JSON", "coracle count products '{\"price\": {\"lt\": 20}}'"},
        },
    .common = {COMMON_SEARCH, COMMON_NODE},
};

const struct command_help WATCH_HELP = {
    .about = "Prints changes as they happen, until Ctrl-C. It continues at another node if its node fails. "
             "'coracle list --help' explains filters.",
    .examples =
        {
            {"Follow all collections", "coracle watch"},
            {"Follow the open orders", "coracle watch orders status:eq=open"},
            {"Print all products and then their changes, as JSON", "coracle watch products --since 0 --json"},
        },
    .common =
        {
            {"since", "Continue from a position in earlier JSON output. 0 begins with all documents."},
            {"fields", "Print only these fields."},
            COMMON_JSON_AS_IN_PIPE,
            COMMON_NODE,
        },
};

const struct command_help LOCK_HELP = {
    .about = "Takes the lock NAME, runs the command, and releases the lock. The command is ended before the "
             "lock can expire. The exit status is the command's, or 121 if the lock is taken.",
    .examples =
        {
            {"Wait for the lock, and then run a command", "coracle lock report -- coracle count orders"},
            {"Skip a job if another host is running it",
             "coracle lock nightly --wait 0 -- coracle backup nightly.ndjson"},
            {"Read the fencing token, which grows with each holder",
             "coracle lock report -- printenv CORACLE_FENCING_TOKEN"},
        },
    .common =
        {
            {"wait", "How long to wait for the lock. Default: no limit."},
            {"seconds", "How long the lock stays if this host fails. Default: 30s."},
            COMMON_NODE,
        },
};

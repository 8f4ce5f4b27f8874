/* The examples and the common options of `coracle sql`. */
#include "cmd/help/texts.h"

const struct command_help SQL_HELP = {
    .about =
        "Answers one SELECT in SQLite's dialect, from a temporary copy of the collections that it names. "
        "It changes nothing.",
    .examples =
        {
            {"The revenue of each month",
             "coracle sql \"SELECT strftime('%Y-%m', orderedAt) AS month,\n"
             "  sum(price * quantity) AS revenue\n"
             "  FROM orders JOIN products ON products.id = productId GROUP BY month\""},
            {"Pass a value", "coracle sql 'SELECT name FROM customers WHERE city = :c' --param c=Cork"},
            {"Read the statement from standard input, and save the rows as CSV",
             "echo 'SELECT sku, stock FROM products' |\n  coracle sql --output csv > stock.csv"},
        },
    .common =
        {
            {"param", "The value of :NAME in the statement."},
            {"output", "Default: text at a terminal, otherwise json."},
            COMMON_NODE,
        },
};

vcl 4.1;
import std;

backend default { .host = "127.0.0.1"; .port = "NODE_PORT"; }

sub vcl_recv { return (pass); }

# The node has done the write. Varnish drops the response, and answers 503 as it does after a broken connection.
sub vcl_backend_response {
  if (bereq.method != "GET" && (bereq.url ~ "/prices" || std.random(0, 3) < 1)) { return (abandon); }
}

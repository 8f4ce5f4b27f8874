vcl 4.1;
import std;

backend default { .host = "127.0.0.1"; .port = "NODE_PORT"; }

sub vcl_recv { return (pass); }

# The node has done the write. Varnish drops the response, and answers 503 as it does after a broken connection.
sub vcl_backend_response {
  if (bereq.method != "GET" && std.random(0, 3) < 1) { return (abandon); }
  if (bereq.method == "PATCH" && bereq.url ~ "/prices" && !beresp.http.Idempotency-Replayed) { return (abandon); }
}

/* The endpoints of the HTTP API. openapi.json describes them, and api/route.h explains how to add one. */
#ifndef CORACLE_ENDPOINTS_ROUTES_H
#define CORACLE_ENDPOINTS_ROUTES_H

#include "api/api.h"

extern const struct api_routes endpoint_routes;

#endif

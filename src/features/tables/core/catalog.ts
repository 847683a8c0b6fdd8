/** The names under which the built-in REST catalog serves tables. */

/** The catalog's path on the HTTP port. Clients append `/v1`. */
export const catalogPath = '/iceberg'
/** The only namespace. It contains every table. */
export const catalogNamespace = 'topics'

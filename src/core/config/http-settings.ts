/** Settings of the HTTP port: where it is, who gets the console and the JSON API there, and what these may do. */
import { boolean, list, text } from './define.ts'

export const httpSettings = {
  'http.listener': text(
    'static',
    '127.0.0.1:7080',
    'Address of the console, /api/v1, /livez, /readyz, /metrics and /debug/, host:port; port 0 takes a free one, empty opens none.',
  ),
  'http.remote.access.enable': boolean(
    'static',
    false,
    'Whether other machines get the console and /api/v1 of a cluster that asks for no login.',
  ),
  'http.anonymous.enable': boolean(
    'static',
    false,
    'Whether the HTTP port accepts requests without credentials, as User:ANONYMOUS, while one client listener requires authentication and another does not. For securing a running cluster; it has no effect once every client listener requires authentication.',
  ),
  'http.host.names': {
    ...list(
      'static',
      [],
      'Names by which the HTTP port is reached without TLS, besides addresses, advertised hosts and local names; *: any.',
    ),
    items: { pattern: /^(\*|[\w.-]+)$/, expected: 'whole names without http:// and port, or *' },
  },
  'http.plaintext.login.enable': boolean(
    'static',
    false,
    'Whether other machines may log in at the HTTP port without TLS, as behind a proxy that encrypts.',
  ),
  'http.records.enable': boolean(
    'static',
    true,
    'Whether the console and /api/v1 show keys, values and headers of records.',
  ),
  'http.changes.enable': boolean(
    'static',
    true,
    'Whether the console, /api/v1 and the REST protocol of the schema registry may write records and change the cluster.',
  ),
} as const

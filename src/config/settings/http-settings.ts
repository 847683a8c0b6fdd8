/** Settings of the HTTP port: its address, who may use the console and the JSON API, and what they may do there. */
import { boolean, list, text } from '../define.ts'
import { formats } from '../formats.ts'

export const httpSettings = {
  'http.listener': text(
    'static',
    '127.0.0.1:7080',
    'Address of the HTTP port, as host:port. It serves the console, /api/v1, the schema registry, /livez, /readyz, /metrics and /debug/. Port 0 picks a free port; an empty value disables it.',
    formats.hostPort,
  ),
  'http.remote.access.enable': boolean(
    'static',
    false,
    'Whether remote hosts may use the console and /api/v1 when the cluster has no authentication.',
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
      'Additional Host header values that the HTTP port accepts without TLS, besides IP addresses, advertised hosts and local names. * accepts any.',
    ),
    format: {
      pattern: /^(\*|[\w.-]+)$/,
      expected: 'full host names without a scheme or port, or *',
    },
  },
  'http.plaintext.auth.enable': boolean(
    'static',
    false,
    'Whether remote hosts may send credentials to the HTTP port without TLS, for example behind a TLS-terminating proxy.',
  ),
  'http.records.enable': boolean(
    'static',
    true,
    'Whether the console and /api/v1 show the keys, values and headers of records.',
  ),
  'http.changes.enable': boolean(
    'static',
    true,
    'Whether the console, /api/v1 and the schema registry’s REST API may produce records and change the cluster.',
  ),
} as const

/** The environment variables of the CLI. A node ignores them, although its settings use the same `SLUICE_` prefix. */

/** The environment variable of each global option that has one. */
export const optionVariables = {
  bootstrap: 'SLUICE_BOOTSTRAP',
  tlsCa: 'SLUICE_TLS_CA',
  tlsCert: 'SLUICE_TLS_CERT',
  tlsKey: 'SLUICE_TLS_KEY',
  user: 'SLUICE_USER',
  passwordFile: 'SLUICE_PASSWORD_FILE',
  tokenFile: 'SLUICE_TOKEN_FILE',
  allowPlaintextCredentials: 'SLUICE_ALLOW_PLAINTEXT_CREDENTIALS',
} as const

/** All variables, including those without an option. */
export const clientVariables = {
  ...optionVariables,
  password: 'SLUICE_PASSWORD',
  tlsKeyPassword: 'SLUICE_TLS_KEY_PASSWORD',
  debug: 'SLUICE_DEBUG',
} as const

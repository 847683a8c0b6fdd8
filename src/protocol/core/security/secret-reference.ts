/** A reference to a secret in a file or an environment variable, in the syntax of Kafka's config providers (KIP-297). */

export type SecretReference =
  | { readonly type: 'env'; readonly name: string }
  /** With `key`, the value of that key in a properties file. Otherwise the entire file. */
  | { readonly type: 'file'; readonly path: string; readonly key?: string }

/** Reads `${env:NAME}`, `${file:PATH}`, `${file:PATH:KEY}` and `${directory:PATH:FILE}`. Undefined for a literal value. */
export function parseSecretReference(value: string | undefined): SecretReference | undefined {
  const [, provider, first = '', second] =
    /^\$\{(env|file|directory):([^:}]*)(?::([^}]*))?\}$/.exec(value ?? '') ?? []
  if (provider === undefined) return undefined
  if (provider === 'env') return { type: 'env', name: second ?? first }
  if (second === undefined) return { type: 'file', path: first }
  return provider === 'file'
    ? { type: 'file', path: first, key: second }
    : { type: 'file', path: `${first}/${second}` }
}

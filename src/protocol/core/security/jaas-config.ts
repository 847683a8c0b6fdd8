/** Parses `sasl.jaas.config` for the user name and password with which a node authenticates to other nodes. */

export interface PasswordCredentials {
  readonly username: string
  readonly password: string
}

/**
 * A word, or `name=value` with a single-quoted, double-quoted or unquoted value. Whitespace, a semicolon or the end
 * must follow, so that `password="a"b"` is rejected, as in Kafka, instead of being read as half a password.
 */
const tokenPattern =
  /\s*(?:([^\s="';]+)\s*=\s*(?:"((?:[^"\\\r\n]|\\.)*)"|'((?:[^'\\\r\n]|\\.)*)'|([^\s;"'][^\s;"]*))|[^\s="';]+)(?=[\s;]|$)/y

/** Matches a comment (group 1), or a quoted string, in which no comment can start. */
const commentOrQuoted = new RegExp(
  [
    /(\/\*[^]*?\*\/|(?<=^|[\s;"'])(?:\/\/[^\r\n]*|\/\*[^]*)|(?<!:)\/\/[^\r\n]*(?=[\r\n][^]*;))/,
    /"(?:[^"\\\r\n]|\\.)*"/,
    /(?<=[\s=/])'(?:[^'\\\r\n]|\\.)*'/,
  ]
    .map(({ source }) => source)
    .join('|'),
  'g',
)

/**
 * Parses a JAAS configuration such as
 * `org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="secret";`. Returns
 * undefined if it is malformed or lacks a user name or password.
 */
export function readJaasCredentials(text: string): PasswordCredentials | undefined {
  const options = readJaasOptions(text)
  const username = options?.get('username')
  const password = options?.get('password')
  return username === undefined || password === undefined ? undefined : { username, password }
}

/** Returns all `name=value` options of a JAAS configuration, or undefined if it is malformed. */
export function readJaasOptions(config: string): ReadonlyMap<string, string> | undefined {
  // In `password=ab//cd;` the slashes do not start a comment. A comment would swallow the semicolon, so Kafka has no
  // valid reading of it.
  const text = config.replaceAll(commentOrQuoted, (found, comment: string | undefined) =>
    comment === undefined ? found : ' ',
  )
  const options = new Map<string, string>()
  let end = 0
  for (;;) {
    tokenPattern.lastIndex = end
    const found = tokenPattern.exec(text)
    if (found === null) break
    end = tokenPattern.lastIndex
    const [, name, double, single, plain = ''] = found
    if (name !== undefined) options.set(name, unescape(double ?? single) ?? plain)
  }
  return /^\s*;?\s*$/.test(text.slice(end)) ? options : undefined
}

/** Whether a JAAS option describes the truststore for the token issuer. The type of the store is detected. */
export function isIssuerTruststoreOption(name: string): boolean {
  return /^ssl\.truststore\.(location|password|certificates|type)$/.test(name)
}

/** Explains why a JAAS option that Kafka uses for OAuth has no effect on a node, or returns undefined for any other option. */
export function unsupportedOptionMessage(name: string): string | undefined {
  const ignored = `${name} in sasl.jaas.config is ignored`
  if (name.startsWith('ssl.') && !isIssuerTruststoreOption(name))
    return `${ignored}: only the ssl.truststore options apply to the token issuer.`
  if (name.startsWith('extension_'))
    return `${ignored}: nodes authenticate to each other by password.`
  return undefined
}

const escapes: Readonly<Record<string, string>> = {
  a: '\u0007',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
}

/** Unescapes a quoted string like Java's `StreamTokenizer`. */
function unescape(text: string | undefined): string | undefined {
  return text?.replaceAll(/\\([0-3]?[0-7]{1,2}|.)/gu, (_, code: string) =>
    /^[0-7]/.test(code) ? String.fromCharCode(Number.parseInt(code, 8)) : (escapes[code] ?? code),
  )
}

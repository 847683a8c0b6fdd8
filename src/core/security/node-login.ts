/** The name and password by which nodes log in to each other, from the setting `sasl.jaas.config`. */

export interface NodeLogin {
  readonly username: string
  readonly password: string
}

/**
 * A word, or `name=value` with a value in quotes of either sort or without any. Behind it comes a blank, the semicolon
 * or the end: Kafka refuses `password="a"b"`, of which one half would be taken for the whole.
 */
const part =
  /\s*(?:([^\s="';]+)\s*=\s*(?:"((?:[^"\\\r\n]|\\.)*)"|'((?:[^'\\\r\n]|\\.)*)'|([^\s;"'][^\s;"]*))|[^\s="';]+)(?=[\s;]|$)/y

/** A comment, as the first group, or a text in quotes, within which none begins. */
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
 * Reads Kafka's text: `org.apache.kafka.common.security.scram.ScramLoginModule required username="admin"
 * password="secret";`. Undefined when it is malformed, or names no user with a password.
 */
export function readNodeLogin(text: string): NodeLogin | undefined {
  const options = readLoginOptions(text)
  const username = options?.get('username')
  const password = options?.get('password')
  return username === undefined || password === undefined ? undefined : { username, password }
}

/** All `name=value` of such a text; undefined when it is malformed. */
export function readLoginOptions(whole: string): ReadonlyMap<string, string> | undefined {
  // `password=ab//cd;` has no comment: one would take the semicolon along, so Kafka has no reading of that text.
  const text = whole.replaceAll(commentOrQuoted, (found, comment: string | undefined) =>
    comment === undefined ? found : ' ',
  )
  const options = new Map<string, string>()
  let end = 0
  for (;;) {
    part.lastIndex = end
    const found = part.exec(text)
    if (found === null) break
    end = part.lastIndex
    const [, name, double, single, plain = ''] = found
    if (name !== undefined) options.set(name, unescape(double ?? single) ?? plain)
  }
  return /^\s*;?\s*$/.test(text.slice(end)) ? options : undefined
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

/** A text from within quotes, by the rules of Java's `StreamTokenizer`. */
function unescape(text: string | undefined): string | undefined {
  return text?.replaceAll(/\\([0-3]?[0-7]{1,2}|.)/gu, (_, code: string) =>
    /^[0-7]/.test(code) ? String.fromCharCode(Number.parseInt(code, 8)) : (escapes[code] ?? code),
  )
}

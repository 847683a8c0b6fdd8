/**
 * Maps a certificate's subject to a principal name, following Kafka's `ssl.principal.mapping.rules`
 * (`SslPrincipalMapper`). For example, `RULE:^CN=(.*?),.*$/$1/L, DEFAULT` maps `CN=Alice,O=Example` to `alice` and
 * leaves any other name unchanged.
 */

/** Returns the principal name for a certificate's subject, or undefined if no rule matches. */
export type PrincipalMapper = (subject: string) => string | undefined

/** `DEFAULT`, or `RULE:PATTERN/REPLACEMENT/` with an optional `L` for lower case or `U` for upper case. */
const rulePattern =
  /\s*(?:(DEFAULT)|RULE:((?:\\.|[^\\/])*)\/((?:\\.|[^\\/])*)\/([LU]?))?\s*(?:,|$)/y

/** Parses the rules. The first rule that matches a subject applies. Returns undefined if any rule is malformed. */
export function readPrincipalRules(text: string): PrincipalMapper | undefined {
  const rules: PrincipalMapper[] = []
  let at = 0
  while (at < text.length) {
    rulePattern.lastIndex = at
    const found = rulePattern.exec(text)
    if (found === null) return undefined
    at = rulePattern.lastIndex
    const [, whole, pattern, replacement = '', letters = ''] = found
    if (whole !== undefined) rules.push((subject) => subject)
    if (pattern === undefined) continue
    const rule = ruleOf({ pattern, replacement, letters })
    if (rule === undefined) return undefined
    rules.push(rule)
  }
  return (subject) => {
    for (const rule of rules) {
      const name = rule(subject)
      if (name !== undefined) return name
    }
    return undefined
  }
}

function ruleOf(rule: {
  readonly pattern: string
  readonly replacement: string
  readonly letters: string
}): PrincipalMapper | undefined {
  const { pattern, replacement, letters } = rule
  let whole: RegExp
  let parts: RegExp
  try {
    const [source, flags] = translateJavaRegex(pattern)
    whole = new RegExp(`^(?:${source})$`, flags)
    parts = new RegExp(source, `${flags}g`)
  } catch {
    return undefined
  }
  return (subject) => {
    if (!whole.test(subject)) return undefined
    const name = subject.replaceAll(parts, (...found: readonly unknown[]) => {
      // The capture groups are followed by the match position and the input string.
      const groups = found.slice(
        0,
        found.findIndex((one) => typeof one === 'number'),
      )
      return expandGroups(
        replacement,
        groups.map((group) => (typeof group === 'string' ? group : '')),
      )
    })
    if (letters === 'L') return name.toLowerCase()
    return letters === 'U' ? name.toUpperCase() : name
  }
}

/**
 * Translates a Java regular expression to JavaScript source and flags. Java allows a backslash before any punctuation,
 * JavaScript only before metacharacters. `RegExp` rejects the constructs that JavaScript lacks, such as `\A`.
 */
function translateJavaRegex(pattern: string): readonly [source: string, flags: string] {
  const source = pattern.replaceAll(/\\([^A-Za-z0-9])/gu, (escaped, character: string) =>
    '^$\\.*+?()[]{}|/'.includes(character) ? escaped : character === '-' ? '\\x2d' : character,
  )
  return source.startsWith('(?i)') ? [source.slice(4), 'iu'] : [source, 'u']
}

/**
 * Substitutes capture groups for `$1`, `$2` and so on. A reference to a group that does not exist is kept literally.
 */
function expandGroups(replacement: string, groups: readonly string[]): string {
  return replacement.replaceAll(/\\(.)|\$(\d+)/gu, (text, character?: string, digits?: string) => {
    if (character !== undefined) return character
    // With 12 groups, `$123` is group 12 followed by the digit 3.
    for (let length = digits?.length ?? 0; length > 0; length -= 1) {
      const group = groups[Number(digits?.slice(0, length))]
      if (group !== undefined) return group + (digits?.slice(length) ?? '')
    }
    return text
  })
}

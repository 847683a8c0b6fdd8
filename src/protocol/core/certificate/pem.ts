/** Reads and writes PEM: certificates and keys in base64 between BEGIN and END lines. */

/** The certificates and private keys in a PEM string. Either array can be empty. */
export interface PemParts {
  /** In order of appearance. */
  readonly certificates: readonly string[]
  readonly keys: readonly string[]
}

/**
 * Extracts the certificates and private keys and ignores any text between them. Spaces are accepted in place of line
 * breaks, which happens when the PEM was one line of a properties file.
 */
export function pemPartsOf(text: string): PemParts {
  const blocks = [...text.matchAll(/-----BEGIN ([A-Z0-9 ]+)-----(.*?)-----END \1-----/gs)].map(
    ([match, name = '', body = '']) => ({
      name,
      // A key in the legacy encrypted format has `Name: value` header lines, whose line breaks must be kept.
      text: body.includes(':') ? match : pemOf(name, body),
    }),
  )
  const withName = (pattern: RegExp): readonly string[] =>
    blocks.filter(({ name }) => pattern.test(name)).map((block) => block.text)
  return {
    certificates: withName(/^(TRUSTED |X509 )?CERTIFICATE$/),
    keys: withName(/PRIVATE KEY$/),
  }
}

/** Wraps base64 in a PEM block. */
export function pemOf(name: string, base64: string): string {
  const lines = base64.replaceAll(/[\s\\]+/g, '').match(/.{1,64}/g) ?? []
  return [`-----BEGIN ${name}-----`, ...lines, `-----END ${name}-----`, ''].join('\n')
}

/** Finds the command in the arguments of `sluice`. It has no imports, because it selects the bundle to load. */

/** The first argument that is neither an option nor an option's value. */
export function commandNameOf(argv: readonly string[]): string | undefined {
  const withValue = new Set([
    ...['--bootstrap', '--timeout', '--tls-ca', '--tls-cert', '--tls-key'],
    ...['--user', '--password-file', '--token-file'],
  ])
  return argv.find((word, index) => !word.startsWith('-') && !withValue.has(argv[index - 1] ?? ''))
}

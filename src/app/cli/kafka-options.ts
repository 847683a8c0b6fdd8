/** Maps the options of Kafka's command-line tools to their Sluice equivalents, for "unknown option" errors. */

const equivalents: Readonly<Record<string, string>> = {
  '--bootstrap-server': '--bootstrap',
  '--bootstrap-servers': '--bootstrap',
  '--broker-list': '--bootstrap',
  '--brokers': '--bootstrap',
  '--command-config': '--tls-ca FILE, --tls-cert FILE',
  '--create': 'sluice topic create orders',
  '--list': 'sluice topic list',
  '--describe': 'sluice topic describe orders',
  '--alter': 'sluice topic alter orders',
  '--delete': 'sluice topic delete orders',
  '--topic': 'a positional argument, as in sluice topic describe orders',
  '--group': 'a positional argument, as in sluice group describe billing',
  '--from-beginning': '--from earliest',
  '--offset': '--from',
  '--max-messages': '--max',
  '--timeout-ms': '--timeout 10s',
  '--isolation-level': '--isolation',
  '--reset-offsets': 'sluice group reset-offsets billing',
  '--to-earliest': '--to earliest',
  '--to-latest': '--to latest',
  '--to-offset': '--to',
  '--to-datetime': '--to',
  '--shift-by': '--shift',
  '--execute': 'the command without --dry-run',
  '--entity-type': 'sluice config get topic orders',
  '--add-config': 'sluice config set topic orders retention.ms=3600000',
  '--delete-config': 'sluice config unset topic orders retention.ms',
}

/**
 * Adds the Sluice equivalent to an "unknown option" error, and removes the option's value, which may be a password.
 * Other messages are returned unchanged.
 */
export function withOptionHint(text: string): string {
  return text.replace(/unknown option '([^'=]+)(?:=[^]*)?'/, (_, option: string) => {
    const hint = Object.hasOwn(equivalents, option) ? `; instead use ${equivalents[option]}` : ''
    return `unknown option '${option}'${hint}`
  })
}

/**
 * Finds the events that source code logs. Most calls of `telemetry.log` name their event. One that passes on a variable
 * must be listed here with the pattern of its callers, so that no event can bypass the catalog.
 */
import { type LogLevel } from '../../../src/ports/telemetry.ts'

export interface LoggedEvent {
  readonly name: string
  readonly path: string
  /** Undefined if the call computes its level. */
  readonly level: LogLevel | undefined
}

/** The places that pass an event name on in a variable, each with the names that it contributes or a pattern for them. */
const indirectCalls: Readonly<Record<string, RegExp | readonly string[]>> = {
  'src/app/server/': /exitWithError\(\s*running,\s*'([a-z-]+)'/g,
  'src/features/queues/core/schedule/': /\bevent: '([a-z-]+)'/g,
  'src/log/replication/': /(?:#|owner\.)log\(\s*'([a-z-]+)'/g,
  'src/client/group/group-session.ts': ['assigned', 'revoked', 'lost'].map(
    (type) => `group-partitions-${type}`,
  ),
  'src/features/queues/client/worker/': /#warn\(\s*'([a-z-]+)'/g,
  'src/node/node-counters.ts': [],
  'src/features/queues/broker/schedule/dispatcher.ts': [],
  'src/log/state-machine/': /#reportChange\(\s*'([a-z-]+)'/g,
}

/** Returns the events of a source file, and a problem for each call whose event cannot be determined. */
export function loggedEvents(
  path: string,
  source: string,
): { readonly events: readonly LoggedEvent[]; readonly problems: readonly string[] } {
  const indirect = Object.entries(indirectCalls).find(([prefix]) => path.startsWith(prefix))?.[1]
  const names =
    indirect instanceof RegExp
      ? Array.from(source.matchAll(indirect), ([, name = '']) => name)
      : (indirect ?? [])
  const events: LoggedEvent[] = names.map((name) => ({ name, path, level: undefined }))
  const problems: string[] = []
  const calls =
    /(?:[tT]elemetry\??\.log\(|\blog\((?=\s*'(?:debug|info|warn|error)'))\s*([^,]+),\s*([^\s,)]+)/g
  for (const [, levelText = '', argument = ''] of source.matchAll(calls)) {
    const name = /^'(.+)'$/.exec(argument)?.[1]
    const level = (['debug', 'info', 'warn', 'error'] as const).find(
      (one) => levelText === `'${one}'`,
    )
    if (name !== undefined) events.push({ name, path, level })
    else if (indirect === undefined)
      problems.push(
        `${path} logs the event ${argument}. Pass a literal name, or list the call in scripts/docs/log-events/logged-events.ts`,
      )
  }
  return { events, problems }
}

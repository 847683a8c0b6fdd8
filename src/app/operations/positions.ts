/** Parses positions in a topic. Each function takes the caller's name for the input, so that errors use that name. */
import { type StartFrom } from '../../client/consumer/consumer.ts'
import { type GroupOffsetTarget } from '../../client/admin/group-admin.ts'
import { parseInteger } from './integers.ts'
import { CommandError } from './failure.ts'
import { parseTime } from './times.ts'

/** A start position of the SDK, or N records before the end of each partition. */
export type StartPosition = Exclude<StartFrom, 'beginning' | 'end'> | { readonly beforeEnd: number }

/**
 * Parses `earliest` (or `beginning`), `latest` (or `end`), an offset, `-N` for N records before the end of each
 * partition, or a time.
 */
export function parsePosition(text: string, option: string): StartPosition {
  if (text === 'earliest' || text === 'beginning') return 'earliest'
  if (text === 'latest' || text === 'end') return 'latest'
  if (/^\d+$/.test(text)) return parseInteger(text, { what: option })
  if (/^-\d+$/.test(text)) return { beforeEnd: parseInteger(text.slice(1), { what: option }) }
  const timestampMs = parseTime(text)
  if (timestampMs !== undefined) return { timestampMs }
  throw new CommandError(
    'USAGE',
    `${option} takes earliest, latest, an offset, -10 for the last 10 records of each partition, or a time such as 2026-11-23T08:00:00Z, not '${text}'.`,
  )
}

/** The target of an offset reset. `prefix` precedes parameter names in errors: `--` for a command, empty for HTTP. */
export function resetTargetOf(
  { to, shift }: { readonly to?: string | undefined; readonly shift?: string | undefined },
  prefix: '--' | '',
): GroupOffsetTarget {
  if (shift !== undefined && to === undefined)
    return { shift: parseInteger(shift, { what: `${prefix}shift`, min: Number.MIN_SAFE_INTEGER }) }
  if (shift !== undefined || to === undefined)
    throw new CommandError(
      'USAGE',
      `Specify exactly one reset target: ${prefix}to or ${prefix}shift.`,
    )
  if (to === 'earliest' || to === 'beginning') return 'earliest'
  if (to === 'latest' || to === 'end') return 'latest'
  if (/^\d+$/.test(to)) return { offset: parseInteger(to, { what: `${prefix}to` }) }
  const timestampMs = parseTime(to)
  if (timestampMs !== undefined) return { timestampMs }
  throw new CommandError(
    'USAGE',
    `${prefix}to takes earliest, latest, an offset or a time such as 2026-11-23T08:00:00Z, not '${to}'.`,
  )
}

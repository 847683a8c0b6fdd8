/** The replication throttle for reassignments: `--throttle` and `sluice reassign throttle`. */
import { type Client } from '../../../sdk/client.ts'
import { CommandError, isUnreachable } from '../../../operations/failure.ts'
import { type Shell } from '../../shell.ts'

/** A broker's throttle in bytes per second, as leader (`sends`) and as follower (`fetches`). Null means no limit. */
export interface BrokerThrottle {
  readonly broker: number
  readonly sends: number | null
  readonly fetches: number | null
}

const leaderRateKey = 'leader.replication.throttled.rate'
const followerRateKey = 'follower.replication.throttled.rate'
const requestTimeoutMs = 5000

export const throttleOption = [
  '--throttle <rate>',
  'maximum reassignment traffic per broker, in bytes per second, such as 50MB',
] as const

const units: Readonly<Record<string, number>> = {
  '': 1,
  b: 1,
  kb: 1e3,
  mb: 1e6,
  gb: 1e9,
  kib: 2 ** 10,
  mib: 2 ** 20,
  gib: 2 ** 30,
}

/** Parses `50MB`, `512KiB` or a plain number into bytes per second. Returns null for `none`. */
export function throttleRate(text: string): number | null {
  if (text === 'none') return null
  const [, digits = '', unit = ''] = /^(\d+(?:\.\d+)?) ?([a-z]*)(?:\/s)?$/i.exec(text) ?? []
  const bytes = Math.round(Number(digits) * (units[unit.toLowerCase()] ?? NaN))
  if (digits !== '' && bytes >= 1 && Number.isSafeInteger(bytes)) return bytes
  throw new CommandError(
    'USAGE',
    `The throttle must be a rate in bytes per second, such as 50MB, or none, not '${text}'.`,
  )
}

/** Sets the cluster-wide throttle and removes all per-broker overrides. */
export async function setThrottle(
  shell: Shell,
  { admin }: Client,
  rate: number | null,
): Promise<void> {
  const value = rate === null ? undefined : String(rate)
  await admin.alterConfig(
    { type: 'cluster', name: '' },
    { [leaderRateKey]: value, [followerRateKey]: value },
  )
  const { brokers } = await admin.describeCluster()
  const overrides = { [leaderRateKey]: undefined, [followerRateKey]: undefined }
  await Promise.all(
    brokers.map(async ({ id }) =>
      admin.alterConfig({ type: 'broker', name: String(id) }, overrides),
    ),
  )
  if (rate !== null)
    shell.note(
      'The throttle also applies to later reassignments. To remove it: sluice reassign throttle none',
    )
}

/** The effective throttles of the given brokers. Brokers that do not respond are omitted. */
export async function throttlesOf(
  { admin }: Client,
  ids: readonly number[],
): Promise<readonly BrokerThrottle[]> {
  const requests = ids.map(async (broker) => {
    const resource = { type: 'broker', name: String(broker) } as const
    const entries = await admin
      .describeConfig(resource, { timeoutMs: requestTimeoutMs })
      .catch((cause: unknown) => {
        if (isUnreachable(cause)) return undefined
        throw cause
      })
    if (entries === undefined) return []
    const rateOf = (name: string): number | null => {
      const rate = Number(entries.find(({ key }) => key === name)?.value ?? -1)
      return rate < 0 ? null : rate
    }
    return [{ broker, sends: rateOf(leaderRateKey), fetches: rateOf(followerRateKey) }]
  })
  return (await Promise.all(requests)).flat()
}

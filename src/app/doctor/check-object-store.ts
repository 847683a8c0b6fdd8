/** Checks a cluster's object store. If uploads are failing, it estimates how long the local disks will last. */
import { type DescribedLogDir } from '../../protocol/core/api/log-directories.ts'
import { bad, type Finding, ok } from './finding.ts'
import { formatBytes, formatDuration } from './format-units.ts'

/** A log directory of a broker that responded. */
export interface StoreDirectory extends Pick<DescribedLogDir, 'path' | 'disk' | 'objectStore'> {
  readonly broker: number
}

const check = 'object-store'

/** Returns no finding if the cluster neither has nor needs an object store. */
export function checkObjectStore(directories: readonly StoreDirectory[]): readonly Finding[] {
  const states = directories.flatMap(({ objectStore }) => objectStore ?? [])
  if (states.length === 0) return []
  const waiting = formatBytes(states.reduce((sum, { waitingBytes }) => sum + waitingBytes, 0))
  const findings = [...new Set(directories.map(({ broker }) => broker))].flatMap((broker) => {
    const own = directories.filter((directory) => directory.broker === broker)
    const ofBroker = own.flatMap(({ objectStore }) => objectStore ?? [])
    const { problem, failingMs } = ofBroker.find((state) => state.problem !== undefined) ?? {}
    if (problem === undefined) return []
    const topics = [...new Set(ofBroker.flatMap(({ affectedTopics }) => affectedTopics))]
    const affected = topics.length === 0 ? '' : ` Affected topics: ${topics.toSorted().join(', ')}.`
    if (failingMs === undefined) return [failing(`On broker ${broker}, ${problem}.${affected}`)]
    const what = `The object store has been failing on broker ${broker} for ${formatDuration(failingMs)}: ${problem}`
    const backlog = `Records stay on the brokers meanwhile; the upload backlog is ${waiting}. ${describeTimeToFull(directories)}`
    return [failing(`${what}.${affected} ${backlog}`)]
  })
  if (findings.length > 0) return findings
  const urls = new Map(
    directories.map(({ broker, objectStore }) => [objectStore?.url ?? '', broker]),
  )
  if (urls.size > 1) {
    const each = [...urls].map(
      ([url, broker]) => `broker ${broker} has ${url === '' ? 'none' : url}`,
    )
    return [
      bad(
        check,
        `Brokers have different object stores, ${each.join(', ')}: set the same remote.log.storage.url on all brokers.`,
      ),
    ]
  }
  const stored = formatBytes(states.reduce((sum, { storedBytes }) => sum + storedBytes, 0))
  return [
    ok(
      check,
      `${[...urls.keys()].join()} has ${stored} of records; the upload backlog is ${waiting}.`,
    ),
  ]
}

function failing(message: string): Finding {
  return { ...bad(check, message), condition: 'failing' }
}

/** Describes the disk that will reach its reserve first. */
function describeTimeToFull(directories: readonly StoreDirectory[]): string {
  const estimates = directories.flatMap(({ broker, path, disk, objectStore }) => {
    const perSecond = objectStore?.growthBytesPerSecond ?? 0
    if (disk === undefined || perSecond === 0) return []
    const hours = Math.max(0, disk.freeBytes - disk.reserveBytes) / perSecond / 3600
    return [{ broker, path, perSecond, hours }]
  })
  const [first] = estimates.toSorted((one, other) => one.hours - other.hours)
  if (first === undefined)
    return 'Disk usage is not growing, because no tiered topic is being written to.'
  const { broker, path, perSecond, hours } = first
  const left = hours < 10 ? hours.toFixed(1) : String(Math.floor(hours))
  return `At ${formatBytes(perSecond)} per second, ${path} of broker ${broker} will be full in ${left} hours; writes are then rejected.`
}

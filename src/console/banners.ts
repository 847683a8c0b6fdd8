/**
 * Decides which banners the overview shows. One cause gives one banner, and its consequences are listed inside it. A
 * group without members is inactive, so its lag is no alarm.
 */
import type { BrokerView, DoctorView, GroupRow, NodeView } from '../protocol/http/core/views.ts'

export interface Health {
  /** Undefined while they are loading, or if the caller may not see them. */
  readonly findings: DoctorView['findings'] | undefined
  readonly brokers: readonly Pick<BrokerView, 'id' | 'state'>[]
  readonly groups: readonly Pick<GroupRow, 'group' | 'memberCount' | 'stuck'>[]
  readonly node: Pick<NodeView, 'hasController' | 'unresponsiveBrokers' | 'unreachableBrokers'>
}

export interface Banner {
  readonly kind: 'outage' | 'finding' | 'stuck' | 'healthy' | 'note'
  /** For `finding`, the name of its check. */
  readonly check?: string
  /** For `stuck`, the diagnosis of the first group. */
  readonly message: string
  /** What follows from an outage, most urgent first, or the checks that a healthy cluster has passed. */
  readonly details: readonly string[]
  /** The groups that are stuck for this cause. */
  readonly groups: readonly string[]
  /** The brokers that are down or not responding. */
  readonly brokerIds: readonly number[]
}

const none = { details: [], groups: [], brokerIds: [] }

/** Returns the banners, most severe first. */
export function bannersOf(health: Health): readonly Banner[] {
  const { findings = [] } = health
  const failed = findings.filter(({ ok, isOutage }) => !ok && !isOutage)
  const outage = outageOf(health)
  const byCause = new Map<string, { readonly message: string; readonly groups: string[] }>()
  for (const { group, memberCount, stuck } of health.groups) {
    if (stuck === null || memberCount === 0) continue
    const key = causeOf(group, stuck, failed, outage !== undefined)
    const known = byCause.get(key) ?? { message: stuck.message, groups: [] }
    byCause.set(key, known)
    known.groups.push(group)
  }
  const take = (key: string): readonly string[] => {
    const { groups = [] } = byCause.get(key) ?? {}
    byCause.delete(key)
    return groups
  }
  // Brokers that share an object store report its failure separately, and a stale backup comes with its reason.
  const checks = [...new Set(failed.map(({ check }) => check))].map((name): Banner => {
    const [message = '', ...details] = failed.flatMap((one) =>
      one.check === name ? one.message : [],
    )
    return { ...none, kind: 'finding', check: name, message, details, groups: take(name) }
  })
  const problems = [
    ...(outage === undefined ? [] : [{ ...outage, groups: take('outage') }]),
    ...checks,
    ...Array.from(byCause.values(), (stuck): Banner => ({ ...none, kind: 'stuck', ...stuck })),
  ]
  const notes = findings
    .filter(({ isNote }) => isNote)
    .map(({ message }): Banner => ({ ...none, kind: 'note', message }))
  if (problems.length > 0 || findings.length === 0) return [...problems, ...notes]
  const details = findings.flatMap(({ isNote, message }) => (isNote ? [] : message))
  return [{ ...none, kind: 'healthy', message: 'The cluster is healthy.', details }, ...notes]
}

/** Groups with equal keys share a banner. The key of a doctor's finding is the name of its check. */
function causeOf(
  group: string,
  { cause, topic, partition, offset }: NonNullable<GroupRow['stuck']>,
  failed: DoctorView['findings'],
  hasOutage: boolean,
): string {
  const hasFailed = (name: string): boolean => failed.some(({ check }) => check === name)
  if (cause === 'no-leader') return hasOutage ? 'outage' : 'leaders'
  if (cause === 'transaction')
    return hasFailed('transactions') ? 'transactions' : `transaction ${topic} ${partition}`
  return cause === 'record' ? `record ${topic} ${partition} ${offset}` : `group ${group}`
}

function outageOf({ findings = [], brokers, node }: Health): Banner | undefined {
  const down = brokers.filter(({ state }) => state === 'fenced').map(({ id }) => id)
  const unresponsive = node.unreachableBrokers.filter((id) => !down.includes(id))
  const caused = findings.filter(({ isOutage }) => isOutage)
  const causes = [
    ...(node.hasController
      ? []
      : ['No controller is active, so this page shows the last known state.']),
    ...(down.length === 0 ? [] : [`${subjectOf(down)} down.`]),
    ...(unresponsive.length === 0 ? [] : [`${subjectOf(unresponsive)} not responding.`]),
  ]
  const urgency = (check: string): number => Number(check === 'leaders')
  const effects = caused
    .filter(({ check }) => check !== 'brokers' || down.length === 0)
    .toSorted((one, other) => urgency(other.check) - urgency(one.check))
    .map(({ message }) => message)
  const stale = node.unresponsiveBrokers.length === 0 ? [] : ['Groups may be missing or stale.']
  const [message, ...details] = [
    ...(causes.length === 0 ? [] : [causes.join(' ')]),
    ...effects,
    ...stale,
  ]
  if (message === undefined) return undefined
  return { kind: 'outage', message, details, groups: [], brokerIds: [...down, ...unresponsive] }
}

function subjectOf(ids: readonly number[]): string {
  return ids.length === 1 ? `Broker ${ids.join()} is` : `Brokers ${ids.join(', ')} are`
}

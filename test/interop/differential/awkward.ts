/**
 * Replaces one field of a valid request with an awkward value. The candidates come from the request's schema, so a new
 * field is covered without a change here. One change per request keeps each difference attributable to its cause.
 */
import { type Random } from '../../../src/base/random.ts'
import { type Fields } from '../../../src/protocol/kafka/core/schema.ts'
import { type Member, membersOf, type Message, servedApi } from './message.ts'

export const zeroId = 'A'.repeat(22)
export const unknownId = 'dW5rbm93bi10b3BpYy1pZA'
export const unknownProducerId = 2 ** 50

/** The largest int64 is the largest one that a JavaScript number holds. */
const maxima: Readonly<Record<string, number>> = {
  int8: 127,
  int16: 32_767,
  uint16: 65_535,
  int32: 2 ** 31 - 1,
  int64: 2 ** 63 - 1024,
}

/** Changes that are never made, because the response would depend on timing or on concurrent sequences. */
const excluded = [
  // These make a broker wait, or start a race with a timer.
  /(maxWaitMs|minBytes)=max|Share\w+ (maxWaitMs|minBytes)=|acks=(zero|next)/,
  / timeoutMs=(zero|negative)|JoinGroup rebalanceTimeoutMs=(zero|negative)/,
  /JoinGroup groupId=unknown/,
  // Epochs skip numbers, so the families send a member's real previous epoch instead.
  /[mM]emberEpoch=previous/,
  // Kafka never responds to the first, and never completes a transaction after the second.
  /Produce .*records=null|WriteTxnMarkers markers.(coordinator|producer)Epoch=(next|max)/,
  // These would reach other sequences' producers, sessions, groups, ACLs and quotas, or impersonate a broker.
  /(producerId|ProducerId|sessionId)=(zero|next|previous)|replica(Id|State)/,
  /DeleteAcls .*(resourceNameFilter=null|resourceTypeFilter=)|CreateAcls .*resourceType=(next|previous)/,
  /ElectLeaders topicPartitions=null|AlterClientQuotas .*entityName=(null|empty)/,
  /(DeleteGroups groupsNames\[\]|TxnOffsetCommit groupId)=empty/,
  /Configs resources.resourceType=(next|previous)/,
  // Kafka allocates these partitions before it applies its limit.
  /CreatePartitions topics.count=max|StreamsGroupHeartbeat topology.*partitions=max/,
]

interface Change {
  readonly label: string
  readonly apply: () => void
}

interface Context {
  readonly version: number
  readonly unknownName: string
  readonly random: Random
}

/** Changes `request` in place, and returns a label such as `topics.partitions.fetchOffset=negative`. */
export function makeAwkward(api: string, request: Message, context: Context): string {
  const changes = changesOf(servedApi(api).schema.request, request, '', context).filter(
    ({ label }) => !excluded.some((pattern) => pattern.test(`${api} ${label}`)),
  )
  if (changes.length === 0) return ''
  const change = changes[context.random.below(changes.length)]
  change.apply()
  return change.label
}

function changesOf(fields: Fields, struct: Message, path: string, context: Context): Change[] {
  return membersOf(fields, context.version).flatMap((member) => {
    const { name, type, isList } = member
    const value = struct[name]
    const changes = replacements(member, value, context).map(([kind, replacement]) => ({
      label: `${path}${name}${kind}`,
      apply: () => {
        struct[name] = replacement
      },
    }))
    const nested: unknown = isList ? (value as unknown[] | null | undefined)?.at(-1) : value
    if (typeof type === 'string' || nested === undefined || nested === null) return changes
    return [...changes, ...changesOf(type, nested as Message, `${path}${name}.`, context)]
  })
}

function replacements(member: Member, value: unknown, context: Context): [string, unknown][] {
  const { name, type, isList, isNullable } = member
  const found: [string, unknown][] = isNullable ? [['=null', null]] : []
  const scalars = (scalar: unknown): [string, unknown][] =>
    typeof type === 'string'
      ? Object.entries(awkwardScalars(name, type, scalar, context)).filter(([, v]) => v !== scalar)
      : []
  const list = (isList ? (value ?? []) : []) as unknown[]
  if (!isList) for (const [kind, other] of scalars(value)) found.push([`=${kind}`, other])
  else if (list.length === 0)
    found.push(...(value === null ? [['=empty', []] as [string, []]] : []))
  else {
    found.push(['=empty', []], ['=duplicate', [...list, list.at(-1)]])
    for (const [kind, other] of scalars(list.at(-1)))
      found.push([`[]=${kind}`, list.with(-1, other)])
  }
  return found.filter(([, other]) => other !== value)
}

function awkwardScalars(name: string, type: string, value: unknown, context: Context): Message {
  if (type === 'bool') return { flipped: value !== true }
  if (type === 'string') return { empty: '', unknown: context.unknownName }
  if (type === 'uuid') return { zero: zeroId, unknown: unknownId }
  if (type === 'bytes' || type === 'records') return { empty: new Uint8Array() }
  if (type === 'float64') return { zero: 0, negative: -1, fraction: 1.5, max: Number.MAX_VALUE }
  if (/producerId/i.test(name)) return { negative: -1, unknown: unknownProducerId }
  const fixed = { zero: 0, max: maxima[type], ...(type !== 'uint16' && { negative: -1 }) }
  if (typeof value !== 'number' || value >= maxima[type]) return fixed
  return {
    ...fixed,
    ...(value !== -1 && { next: value + 1 }),
    ...(value > 1 && { previous: value - 1 }),
  }
}

/** Compares the exchanges of one sequence on Kafka and on Sluice, field by field. */
import { deliveriesOf, labelOf, leavesTaskUnowned } from './circumstances.ts'
import { errorCodesOf, isErrorCode, type Message, readOnlyApis } from './message.ts'
import { type Exchange } from './session.ts'

export interface Difference {
  /** `API input field: Kafka's value -> Sluice's value`, which the list of known differences matches. */
  readonly signature: string
  readonly kafka: Exchange
  readonly sluice: Exchange
}

export interface Comparison {
  readonly compared: readonly Exchange[]
  /** Requests after the point at which the clusters' states diverged. */
  readonly skippedCount: number
  readonly hasDiverged: boolean
  readonly differences: readonly Difference[]
}

/** The first of these fields that a list's entries have identifies them. */
const identifiers = [
  ['apiKey', 'partitionIndex', 'partition', 'partitionId', 'index', 'baseOffset', 'firstOffset'],
  ['name', 'topic', 'topicName', 'topicId', 'groupId', 'transactionalId', 'memberId', 'key'],
  ['resourceName', 'user', 'feature', 'nodeId', 'brokerId', 'statusCode'],
].flat()
/** A member sends the epoch that it was given, so this only repeats a difference in an earlier response. */
const shiftedEpoch = /[mM]emberEpoch: N -> /
/** Lists whose identifiers are part of a signature. */
const namedLists = /(configs|synonyms|apiKeys|Features|status)$/

/**
 * The comparison ends at a write that only one cluster accepted, because later differences would be its consequences.
 * It also ends when the requests differ, which is itself a difference unless an earlier error code or range explains it.
 */
export function compareSequence(
  kafka: readonly Exchange[],
  sluice: readonly Exchange[],
): Comparison {
  const differences: Difference[] = []
  let count = 0
  let hasDiverged = false
  while (!hasDiverged && count < Math.max(kafka.length, sluice.length)) {
    const pair = { kafka: kafka.at(count) ?? ended, sluice: sluice.at(count) ?? ended }
    const { api, response } = pair.kafka
    const position = count
    const report = (found: readonly string[]): void => {
      for (const text of new Set(found)) {
        const label = labelOf(text, pair, () => kafka.slice(0, position))
        differences.push({ signature: `${api} ${label} ${text}`, ...pair })
      }
    }
    const requests = differingFields(sentPart(pair.kafka), sentPart(pair.sluice), 'sent').filter(
      (text) => !shiftedEpoch.test(text),
    )
    if (requests.length > 0 || api === 'wait') {
      const isExplained = differences.some(
        (earlier) =>
          !readOnlyApis.test(earlier.kafka.api) &&
          !/^(Produce|EndTxn nothing-to-abort) /.test(earlier.signature) &&
          /rrorCode|acquiredRecords/.test(earlier.signature),
      )
      if (api === 'wait' || pair.sluice.api === 'wait')
        report([`wait: ${show(response['outcome'])} -> ${show(pair.sluice.response['outcome'])}`])
      else if (!isExplained) report(requests.slice(0, 1))
      hasDiverged = true
      break
    }
    count++
    const isUnanswered = [response, pair.sluice.response].map(
      (one) => Object.keys(one).length === 0,
    )
    if (isUnanswered[0] !== isUnanswered[1]) {
      report([
        `outcome: ${isUnanswered.map((is) => (is ? 'no response' : 'response')).join(' -> ')}`,
      ])
      hasDiverged = true
      break
    }
    const fields = isPageOfAllTopics(pair.kafka)
      ? []
      : differingFields(response, pair.sluice.response, '')
    report(fields)
    hasDiverged = !readOnlyApis.test(api) && haveDiverged(pair.kafka, pair.sluice, fields)
    hasDiverged ||= leavesTaskUnowned(kafka, position)
  }
  return {
    compared: kafka.slice(0, count),
    skippedCount: kafka.length - count,
    hasDiverged,
    differences,
  }
}

/** A difference in these fields of a write's response is a difference in state. */
const stateFields =
  /producerEpoch|baseOffset|generationId|memberId|^members|^assignment|^activeTasks/

function haveDiverged(kafka: Exchange, sluice: Exchange, fields: readonly string[]): boolean {
  const { api, input, response } = kafka
  // Neither writes a resent batch, even if only Sluice recognizes it. If Sluice did write it, the next offset differs.
  if (api === 'Produce' && fields.some((text) => text.endsWith('errorCode: 45 -> 0'))) return false
  // An abort without a transaction changes nothing. If Sluice did end one, the next DescribeTransactions differs.
  if (api === 'EndTxn' && fields.includes('errorCode: 48 -> 0')) return false
  if (isAccepted(response) !== isAccepted(sluice.response)) return true
  if (deliveriesOf(response).join(';') !== deliveriesOf(sluice.response).join(';')) return true
  if (fields.some((text) => stateFields.test(text))) return true
  if (input.endsWith('=duplicate') && fields.some((text) => text.includes('absent'))) return true
  // The responses agree but the effects do not, as the compatibility page says: Sluice aborts the whole transaction,
  // and resolves a pattern at once.
  const hasOtherEffect = api === 'WriteTxnMarkers' || input === 'subscribedTopicRegex=unknown'
  // Kafka applies the first of two entries for an entity, although it reports an error.
  if (api === 'AlterClientQuotas' && input === 'entries=duplicate') return true
  // Sluice applies the valid part of an acknowledgement.
  if (api.startsWith('Share') && fields.some((text) => text.endsWith('rrorCode: 42 -> 121')))
    return true
  // Kafka aborts the open transaction although it rejects the stale epoch.
  if (api === 'InitProducerId' && /^producerEpoch=(zero|previous)$/.test(input)) return true
  // The member's next revocation races with this timeout.
  const startsRace = api.endsWith('GroupHeartbeat') && input === 'rebalanceTimeoutMs=zero'
  return (hasOtherEffect || startsRace) && isAccepted(response) !== 'none'
}

/** Which topics are on such a page depends on concurrent sequences. */
function isPageOfAllTopics({ api, input, response }: Exchange): boolean {
  return (
    api === 'DescribeTopicPartitions' && input === 'topics=empty' && response['nextCursor'] !== null
  )
}

const ended: Exchange = {
  action: -1,
  api: 'end',
  version: 0,
  input: 'valid',
  request: {},
  response: {},
}

function sentPart({ api, version, input, request }: Exchange): Message {
  return { api, version, input, request }
}

/** Whether none, some or all of a request's entries succeeded. */
function isAccepted(response: Message): 'none' | 'some' | 'all' {
  if ('outcome' in response || (response['errorCode'] ?? 0) !== 0) return 'none'
  const { errorCode, ...entries } = response
  const codes = errorCodesOf(entries)
  if (codes.every((code) => code === 0)) return errorCode === 0 || codes.length > 0 ? 'all' : 'none'
  return codes.includes(0) ? 'some' : 'none'
}

function differingFields(kafka: unknown, sluice: unknown, path: string): string[] {
  if (kafka === sluice) return []
  if (Array.isArray(kafka) && Array.isArray(sluice) && isStruct(kafka[0] ?? sluice[0]))
    return differingEntries(kafka as Message[], sluice as Message[], path)
  if (path.endsWith('Epoch') && isPositive(kafka) && isPositive(sluice))
    return [`${path}: N -> N${sluice > kafka ? '+' : ''}${sluice - kafka}`]
  if (!isStruct(kafka) || !isStruct(sluice))
    return JSON.stringify(kafka) === JSON.stringify(sluice)
      ? []
      : [`${path}: ${show(kafka)} -> ${show(sluice)}`]
  if (kafka['outcome'] !== sluice['outcome'])
    return [`outcome: ${outcomeOf(kafka)} -> ${outcomeOf(sluice)}`]
  const names = [...new Set([...Object.keys(kafka), ...Object.keys(sluice)])]
  // The other fields follow from the error code.
  const codes = names.filter((name) => isErrorCode(name) && kafka[name] !== sluice[name])
  return (codes.length > 0 ? codes : names).flatMap((name) =>
    differingFields(kafka[name], sluice[name], path === '' ? name : `${path}.${name}`),
  )
}

function differingEntries(kafka: Message[], sluice: Message[], path: string): string[] {
  const [left, right] = [kafka, sluice].map(byIdentifier)
  return [...new Set([...left.keys(), ...right.keys()])].flatMap((key) => {
    const named = namedLists.test(path) ? `${path}[${key.replace(/#0$/, '')}]` : path
    return differingFields(left.get(key), right.get(key), named)
  })
}

function byIdentifier(entries: readonly Message[]): Map<string, Message> {
  const found = new Map<string, Message>()
  for (const entry of entries) {
    const identifier = String(entry[identifiers.find((name) => name in entry) ?? ''])
    let repeat = 0
    while (found.has(`${identifier}#${repeat}`)) repeat++
    found.set(`${identifier}#${repeat}`, entry)
  }
  return found
}

function outcomeOf(response: Message): string {
  return (response['outcome'] as string | undefined) ?? `error ${firstError(response)}`
}

function firstError(value: unknown): number {
  return errorCodesOf(value).find((code) => code !== 0) ?? 0
}

function show(value: unknown): string {
  if (value === undefined) return 'absent'
  if (isStruct(value)) return firstError(value) === 0 ? 'present' : `error ${firstError(value)}`
  return Array.isArray(value) && isStruct(value[0]) ? 'entries' : JSON.stringify(value)
}

function isPositive(value: unknown): value is number {
  return typeof value === 'number' && value > 0
}

function isStruct(value: unknown): value is Message {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

/** Pattern subscriptions: which RE2 expressions are valid, and which topics they match. */
import { isSuccess, numberAt, valuesAt } from '../message.ts'
import { type Script } from '../sequence.ts'
import { type Session } from '../session.ts'

const suffixes = ['always', 'a', 'aa', 'ab', 'A1', 'a.b', 'a-1', 'b_2', 'b12']

const atoms = [
  String.raw`a a a b b A 1 2 - _ . . \. \- \d \D \w \W \S \x61 \x{62} \141 \pL \p{Lu} \PN \p{^Ll}`,
  String.raw`[ab] [^a] [a-b1-2] [\d_] [^\W] [[:alpha:]] [[:^digit:]] [a-] []a] \Qa.b\E`,
  String.raw`(a|b) (?:a|1) (a|) (?i:A) (?P<n>a) (?<m>b) (?i) (?s) (?U) (?-i:a) \b \B $ \z`,
].flatMap((line) => line.split(' '))
const repeats = ['', '', '', '*', '+', '?', '*?', '+?', '{2}', '{1,}', '{0,2}', '{,2}']
/** Most of these are valid in other dialects. */
const invalid =
  String.raw`( ) [a a** a++ a{2,1} a{1001} (?=a) (?!a) (?<=a) (?>a) (a)\1 [b-a] \p{Nope} [[:nope:]] \y \Z (?x)a`.split(
    ' ',
  )

/** Joins a new group with a pattern that also matches the topic `always`, and compares the assignment. */
export async function subscribe(
  s: Session,
  groupId: string,
  pattern: string,
  input: string,
): Promise<void> {
  const member = { groupId, memberId: 'x' }
  const request = {
    ...member,
    memberEpoch: 0,
    rebalanceTimeoutMs: 120_000,
    subscribedTopicNames: [],
    subscribedTopicRegex: `${s.name('always')}|${pattern}`,
    topicPartitions: [],
  }
  const options = { node: s.target.groupCoordinator, version: 1, input }
  // Kafka resolves a pattern in the background, so only the heartbeat after that is compared.
  await s.until('a resolved pattern', async () => {
    const response = await s.call('ConsumerGroupHeartbeat', request, options)
    if (!isSuccess(response)) return true
    request.memberEpoch = numberAt(response, 'memberEpoch')
    return valuesAt(response, 'assignment.topicPartitions').length > 0
  })
  await s.send('ConsumerGroupHeartbeat', request, options)
  await s.call('ConsumerGroupHeartbeat', { ...member, memberEpoch: -1 }, options)
  await s.call('DeleteGroups', { groupsNames: [member.groupId] }, { node: options.node })
}

export function patternsScript(s: Session): Script {
  let groupCount = 0
  const subscribeAtRandom = async (): Promise<void> => {
    const parts = Array.from({ length: 1 + s.int(3) }, () => s.pick(atoms) + s.pick(repeats))
    const body = s.chance(0.15) ? s.pick(invalid) : parts.join('') + s.pick(['', '.*'])
    await subscribe(s, s.name(`g${++groupCount}`), s.name(body), 'pattern')
  }
  return {
    async setup() {
      await s.createTopics(
        suffixes.map((suffix) => s.name(suffix)),
        1,
      )
      await s.awaitMetadata()
    },
    actions: [subscribeAtRandom],
  }
}

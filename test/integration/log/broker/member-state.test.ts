/** What a heartbeat leaves on the coordinator counts toward its memory budget, and ends with the member. */
import { expect, test } from 'vitest'
import { type ApiName } from '../../../../src/protocol/core/api/apis.ts'
import { withBrokers } from './broker-fixture.ts'

const subtopology = {
  id: '0',
  sourceTopics: ['t'],
  sourcePatterns: [],
  repartitionSinkTopics: [],
  repartitionSourceTopics: [],
  changelogTopics: [],
  copartitionGroups: [],
}
const topology = { epoch: 0, subtopologies: [subtopology] }
const join = {
  groupId: 'g',
  memberId: 'ann',
  memberEpoch: 0,
  rebalanceTimeoutMs: 1000,
  topicNames: ['t'],
  topology,
}
const streams = 'streams-group-heartbeat'

/** Each list has 100 kB of text, so eleven of them cannot fit in the budget. */
const names = Array.from({ length: 500 }, (_, at) => String(at).padEnd(200, 'x'))
const offsets = names.map((subtopologyId) => ({ subtopologyId, partition: 0, offset: 1 }))
const lists = [
  ['consumer-group-heartbeat', 'topicNames', names],
  ['share-group-heartbeat', 'topicNames', names],
  [streams, 'clientTags', Object.fromEntries(names.map((name) => [name, '']))],
  [streams, 'taskOffsets', offsets],
  [streams, 'taskEndOffsets', offsets],
] as const

type Send = (fields: object) => Promise<Record<string, unknown>>

async function withCoordinator(
  api: ApiName,
  work: (send: Send, sleep: (ms: number) => Promise<void>) => Promise<void>,
): Promise<void> {
  await withBrokers(
    1,
    async (fixture) => {
      await fixture.topic('t', [1])
      await fixture.request(1, 'find-coordinator', { type: 'group', keys: ['g'] })
      await fixture.sleep(1000)
      const send: Send = async (fields) => {
        const outcome = await fixture.request(1, api, { ...join, ...fields })
        return { ...(outcome.ok ? outcome.value : outcome) }
      }
      await work(send, async (ms) => fixture.sleep(ms))
    },
    { 'coordinator.state.max.bytes': '1048576' },
  )
}

test.each(lists)(
  '%s: the %s of members are limited until their sessions end',
  async (api, field, list) => {
    await withCoordinator(api, async (send, sleep) => {
      const create = async (at: number) =>
        (await send({ groupId: `g${at}`, [field]: list }))['code']
      const codes = []
      for (let at = 0; at < 11; at += 1) codes.push(await create(at))
      expect([codes[0], codes[10]]).toEqual([undefined, 'THROTTLED'])
      await sleep(60_000)
      expect(await create(10)).toBeUndefined()
    })
  },
)

test.each(lists)(
  '%s: members cannot grow their %s without limit, but can resend them',
  async (api, field, list) => {
    await withCoordinator(api, async (send) => {
      const members = []
      for (let at = 0; at < 12; at += 1) {
        const groupId = `g${at}`
        members.push({
          groupId,
          memberEpoch: (await send({ groupId }))['memberEpoch'],
          [field]: list,
        })
      }
      const responses = []
      for (const member of members) responses.push(await send(member))
      expect(responses.at(-1)).toMatchObject({ code: 'THROTTLED' })
      const memberEpoch = responses[0]?.['memberEpoch']
      expect(await send({ ...members[0], memberEpoch })).toMatchObject({ memberId: 'ann' })
      expect(await send({ ...members.at(-1), memberEpoch: -1 })).toMatchObject({ memberEpoch: -1 })
    })
  },
)

test('rejected heartbeats take nothing from the budget', async () => {
  await withCoordinator(streams, async (send) => {
    for (let at = 0; at < 20; at += 1)
      expect(
        await send({ groupId: `g${at}`, topology: undefined, taskOffsets: offsets }),
      ).toMatchObject({ code: 'INVALID_REQUEST' })
  })
})

test.each([
  ['a fenced member has sent a heartbeat', { memberId: 'fenced', memberEpoch: 5 }],
  ['its request is repeated', { memberEpoch: -1, isShutdown: true }],
])('an application restarts after a shutdown, although %s', async (_, late) => {
  await withCoordinator(streams, async (send) => {
    await send({})
    const { memberEpoch } = await send({ memberId: 'bob' })
    await send({ memberEpoch: -1, isShutdown: true })
    expect(await send(late)).toMatchObject({ code: 'UNKNOWN_MEMBER_ID' })
    expect(await send({ memberId: 'bob', memberEpoch })).toMatchObject({
      statuses: [{ type: 'shutdown-application' }],
    })
    await send({ memberId: 'bob', memberEpoch: -1 })
    expect(await send({ memberId: 'restarted' })).toMatchObject({ statuses: [] })
  })
})

/** A broker that is cut off from the quorum does not deny what may have been created since. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { metadata } from '../../../../src/protocol/kafka/core/apis/cluster.ts'
import { runPlan } from '../../../unit/protocol/kafka/core/run-plan.ts'
import { withBrokers } from './broker-fixture.ts'

test('a fenced broker reports neither a new topic as unknown nor a new schema registry as off', async () => {
  await withBrokers(3, async (fixture) => {
    const { nodes, network } = fixture.cluster
    await fixture.topic('old', [1, 2, 3])
    const [cut, other] = nodes.filter(({ node }) => node?.status().isActiveController === false)
    const { host, planned } = present(cut, 'a broker')
    const otherId = present(other, 'another broker').planned.id
    for (const peer of nodes.filter((node) => node !== cut)) {
      network.links.cut(host, peer.host)
      network.links.cut(peer.host, host)
    }
    await fixture.until(() => !fixture.isRunning(fixture.node(planned.id)))
    const topics = [{ name: 'new', partitionCount: 1, replicationFactor: 1, configs: {} }]
    await fixture.request(otherId, 'create-topics', { topics, validateOnly: false })
    const describeTopic = async (name: string): Promise<unknown> =>
      fixture.request(planned.id, 'metadata', { topics: [name] })

    expect(await describeTopic('new')).toMatchObject({ code: 'NOT_READY' })
    expect(await describeTopic('old')).toMatchObject({ value: { topics: [{ partitions: [{}] }] } })
    expect(await fixture.request(planned.id, 'describe-schema-registry', {})).toMatchObject({
      code: 'NOT_READY',
    })
    expect(await fixture.request(otherId, 'describe-schema-registry', {})).toMatchObject({
      value: { schemaCount: 0 },
    })
  })
})

test('Kafka’s Metadata closes the connection instead of listing no brokers', () => {
  const brokers = [{ id: 1, endpoints: [], isFenced: true }]
  const outcome = { ok: true, value: { brokers, topics: [] } } as const
  expect(runPlan(metadata, { topics: null }, outcome).at(-1)).toEqual({ end: 'close' })
})

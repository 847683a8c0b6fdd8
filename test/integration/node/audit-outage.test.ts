/** Tests where audit records go while their topic accepts none. */
import { expect, test } from 'vitest'
import { present } from '../../../src/base/assert.ts'
import { type ClusterFixture, onCluster } from '../client/cluster-fixture.ts'

test("an audit record that its topic cannot take is in the node's log, once", async () => {
  const run = async ({ cluster, newClient, sleep }: ClusterFixture): Promise<void> => {
    await using client = newClient()
    const logged = (name: string): readonly unknown[] =>
      cluster.telemetry
        .lines()
        .filter(({ fields }) => JSON.stringify(fields['line'] ?? '').includes(name))
    await client.admin.createTopic('audit', { assignments: [[3]] })
    await client.admin.createTopic('healthy')
    await sleep(10_000)
    expect(logged('healthy')).toEqual([])
    cluster.stop(present(cluster.nodes[2], 'node 3'), 'kill')
    await sleep(10_000)
    const names = ['outage-1', 'outage-2']
    for (const name of names) await client.admin.createTopic(name, { assignments: [[1]] })
    // The second wait outlasts the producer's delivery timeout.
    for (const waitMs of [6000, 180_000]) {
      await sleep(waitMs)
      for (const name of names)
        expect(logged(name)).toMatchObject([{ fields: { line: { request: 'create-topics' } } }])
    }
  }
  await onCluster(3, run, { settings: { 'audit.log.topic': 'audit' } })
})

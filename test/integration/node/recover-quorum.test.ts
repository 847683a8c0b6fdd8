/** Tests quorum recovery from a single surviving controller. */
import { expect, test } from 'vitest'
import { present } from '../../../src/base/assert.ts'
import { recoverQuorum, type SurvivingLog } from '../../../src/node/recover-quorum.ts'
import { type ClusterNode } from '../../../src/testkit/sim/sim-cluster.ts'
import { onCluster, type ClusterFixture } from '../client/cluster-fixture.ts'

/** Recovers the quorum from the disk of a stopped node. */
async function recover(
  { machine, settings }: ClusterNode,
  isConfirmed = true,
): Promise<SurvivingLog | undefined> {
  let found: SurvivingLog | undefined
  await recoverQuorum({
    ports: machine.start().ports,
    settings,
    confirm: async (survivingLog) => {
      found = survivingLog
      return Promise.resolve(isConfirmed)
    },
  })
  machine.kill()
  return found
}

function rolesIn(fixture: ClusterFixture): {
  readonly brokers: readonly ClusterNode[]
  readonly controllers: readonly ClusterNode[]
} {
  const { nodes } = fixture.cluster
  const controllers = nodes.filter(({ planned }) => planned.roles.includes('controller'))
  return { controllers, brokers: nodes.filter((node) => !controllers.includes(node)) }
}

async function valuesOf(fixture: ClusterFixture, topic: string): Promise<readonly string[]> {
  const client = fixture.newClient({ connectTimeoutMs: 60_000 })
  const values: string[] = []
  for await (const { value } of client
    .consumer()
    .subscribe(topic, { from: 'beginning', until: 'end' }))
    values.push(new TextDecoder().decode(value))
  await client.close()
  return values
}

// Snapshots that the other nodes take later contain records that the recovered quorum lacks.
const snapshotsAllTheTime = {
  'metadata.log.max.record.bytes.between.snapshots': '100',
  'metadata.max.retention.bytes': '0',
}

for (const hasSnapshots of [false, true])
  test(`one of three controllers recovers the quorum from its own log, and brokers with newer metadata follow it, ${hasSnapshots ? 'with' : 'without'} snapshots`, async () => {
    await onCluster(
      2,
      async (fixture) => {
        const { brokers, controllers } = rolesIn(fixture)
        const survivor = present(controllers[0], 'a controller')
        const client = fixture.newClient()
        await client.admin.createTopic('known', { partitions: 1, replicationFactor: 2 })
        await client.producer().send('known', { value: 'kept' })
        const known = (await client.admin.describeQuorum()).highWatermark
        await fixture.until(
          () => (survivor.node?.internals().metadata.current().offset ?? 0) >= known,
        )
        fixture.cluster.stop(survivor, 'power-loss')
        for (const name of ['a', 'b', 'c', 'd', 'e', 'f'])
          await client.admin.createTopic(`later-${name}`, { partitions: 3 })
        await client.close()
        for (const node of [...brokers, ...controllers.slice(1)])
          fixture.cluster.stop(node, 'power-loss')

        expect(await recover(survivor, false)).toMatchObject({ nodeId: survivor.planned.id })
        const survivingLog = await recover(survivor)
        expect(survivingLog?.voters).toEqual(controllers.map(({ planned }) => planned.id))
        for (const node of [survivor, ...brokers]) fixture.cluster.start(node)

        expect(await valuesOf(fixture, 'known')).toEqual(['kept'])
        const again = fixture.newClient()
        const quorum = await again.admin.describeQuorum()
        expect(quorum.voters.map(({ nodeId }) => nodeId)).toEqual([survivor.planned.id])
        expect((await again.admin.listTopics()).map(({ name }) => name)).toEqual(['known'])
        await again.admin.createTopic('new', { partitions: 1, replicationFactor: 2 })
        await again.producer().send('new', { value: 'also kept' })
        expect(await valuesOf(fixture, 'new')).toEqual(['also kept'])
        if (!hasSnapshots) {
          const [explanation] = await again.admin.explain({ type: 'controller', name: '' })
          expect(explanation?.why).toContain('most voters were lost')
        }
        await again.close()
      },
      { isSplit: true, settings: hasSnapshots ? snapshotsAllTheTime : {} },
    )
  })

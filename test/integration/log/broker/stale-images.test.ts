/** Tests that a starting broker does not act on stale settings in the metadata snapshot that it replays first. */
import { expect, test } from 'vitest'
import { BatchWriter } from '../../../../src/protocol/core/record/batch-writer.ts'
import { alter, withBrokers, type BrokerFixture } from './broker-fixture.ts'

const settings = { 'metadata.log.max.record.bytes.between.snapshots': '3000' }

/** Creates topics until broker 1 has taken a metadata snapshot. */
async function untilSnapshot(fixture: BrokerFixture): Promise<void> {
  const { host } = fixture.node(1)
  const lines = (): ReturnType<typeof fixture.cluster.telemetry.lines> =>
    fixture.cluster.telemetry.lines()
  const hasSnapshot = (): boolean =>
    lines().some(({ node, event }) => node === host && event === 'snapshot-taken')
  for (let count = 0; !hasSnapshot(); count++) await fixture.topic(`other-${count}`, [2])
}

/** Stops all nodes and starts only broker 1, which stays at its snapshot without a quorum. */
async function startAlone(fixture: BrokerFixture): Promise<void> {
  await fixture.sleep(500)
  for (const node of fixture.cluster.nodes) fixture.cluster.stop(node, 'kill')
  fixture.cluster.start(fixture.node(1))
  await fixture.until(() => fixture.replica(1, 't') !== undefined)
}

test('the flush mode of a stale image is not applied, so a power loss leaves the log clean', async () => {
  await withBrokers(
    3,
    async (fixture) => {
      const id = await fixture.topic('t', [1], { flush: 'interval' })
      await untilSnapshot(fixture)
      await alter(fixture, 1, 't', { key: 'flush', value: 'ack' })
      await fixture.produce(1, id)
      await startAlone(fixture)
      await fixture.sleep(500)
      expect(fixture.replica(1, 't')?.config().flush).toBe('interval')
      fixture.cluster.stop(fixture.node(1), 'power-loss')
      for (const node of fixture.cluster.nodes) fixture.cluster.start(node)
      await fixture.until(() => fixture.replica(1, 't')?.state.leader() !== undefined)
      expect(fixture.replica(1, 't')?.state.registration()?.uncleanElectionCount).toBe(0)
    },
    settings,
  )
})

test('a stale image does not expire producers, so a retry is still a duplicate', async () => {
  await withBrokers(
    3,
    async (fixture) => {
      const id = await fixture.topic('t', [1])
      await untilSnapshot(fixture)
      const key = 'producer.id.expiration.ms'
      await alter(fixture, 1, '1', { type: 'broker', key, value: '3600000' })
      const writer = new BatchWriter(new Uint8Array(1000), 0, 1000)
      writer.append(undefined, undefined, 1)
      const length = writer.seal({ producer: { id: 5, epoch: 0, baseSequence: 0 } })
      const send = async (): Promise<unknown> =>
        fixture.produce(1, id, { bytes: writer.bytes.slice(0, length) })
      expect(await send()).toMatchObject({ baseOffset: 0 })
      await startAlone(fixture)
      await fixture.sleep(11_000)
      for (const other of [2, 3]) fixture.cluster.start(fixture.node(other))
      await fixture.until(() => fixture.replica(1, 't')?.state.leader() !== undefined)
      await fixture.until(() => fixture.isRunning(fixture.node(1)))
      expect(await send()).toMatchObject({ baseOffset: 0 })
    },
    { ...settings, 'producer.id.expiration.ms': '5000' },
  )
})

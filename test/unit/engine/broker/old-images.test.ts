/** Tests that a starting broker does not act on stale settings in the metadata snapshot that it replays first. */
import { expect, test } from 'vitest'
import { BatchWriter } from '../../../../src/core/record/batch-writer.ts'
import { alter, onBrokers, type BrokerStage } from './stage.ts'

const settings = { 'metadata.log.max.record.bytes.between.snapshots': '3000' }

/** Creates topics until broker 1 has taken a metadata snapshot. */
async function untilSnapshot(stage: BrokerStage): Promise<void> {
  const { host } = stage.node(1)
  const lines = (): ReturnType<typeof stage.cluster.telemetry.lines> =>
    stage.cluster.telemetry.lines()
  const hasSnapshot = (): boolean =>
    lines().some(({ node, event }) => node === host && event === 'snapshot-taken')
  for (let count = 0; !hasSnapshot(); count++) await stage.topic(`other-${count}`, [2])
}

/** Stops all nodes and starts only broker 1, which stays at its snapshot without a quorum. */
async function startAlone(stage: BrokerStage): Promise<void> {
  await stage.sleep(500)
  for (const node of stage.cluster.nodes) stage.cluster.stop(node, 'kill')
  stage.cluster.start(stage.node(1))
  await stage.until(() => stage.replica(1, 't') !== undefined)
}

test('the flush mode of a stale image is not applied, so a power loss leaves the log clean', async () => {
  await onBrokers(
    3,
    async (stage) => {
      const id = await stage.topic('t', [1], { flush: 'interval' })
      await untilSnapshot(stage)
      await alter(stage, 1, 't', { key: 'flush', value: 'ack' })
      await stage.produce(1, id)
      await startAlone(stage)
      await stage.sleep(500)
      expect(stage.replica(1, 't')?.config().flush).toBe('interval')
      stage.cluster.stop(stage.node(1), 'power-loss')
      for (const node of stage.cluster.nodes) stage.cluster.start(node)
      await stage.until(() => stage.replica(1, 't')?.state.leader() !== undefined)
      expect(stage.replica(1, 't')?.state.registration()?.uncleanElectionCount).toBe(0)
    },
    settings,
  )
})

test('a stale image does not expire producers, so a retry is still a duplicate', async () => {
  await onBrokers(
    3,
    async (stage) => {
      const id = await stage.topic('t', [1])
      await untilSnapshot(stage)
      const key = 'producer.id.expiration.ms'
      await alter(stage, 1, '1', { type: 'broker', key, value: '3600000' })
      const writer = new BatchWriter(new Uint8Array(1000), 0, 1000)
      writer.append(undefined, undefined, 1)
      const length = writer.seal({ producer: { id: 5, epoch: 0, baseSequence: 0 } })
      const send = async (): Promise<unknown> =>
        stage.produce(1, id, { bytes: writer.bytes.slice(0, length) })
      expect(await send()).toMatchObject({ baseOffset: 0 })
      await startAlone(stage)
      await stage.sleep(11_000)
      for (const other of [2, 3]) stage.cluster.start(stage.node(other))
      await stage.until(() => stage.replica(1, 't')?.state.leader() !== undefined)
      await stage.until(() => stage.isRunning(stage.node(1)))
      expect(await send()).toMatchObject({ baseOffset: 0 })
    },
    { ...settings, 'producer.id.expiration.ms': '5000' },
  )
})

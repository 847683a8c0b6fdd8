/**
 * Moving a log back overwrites the source log of the previous move, so it must wait until the controller has recorded
 * that move.
 */
import { expect, test } from 'vitest'
import { partitionIndex } from '../../../../../src/base/id.ts'
import { type BrokerFixture, withBrokers } from '../broker-fixture.ts'

/** Fails one write of a move on a partitioned broker. Returns true if that write came after the switch. */
async function movesBackAfterFault(afterCount: number): Promise<boolean> {
  let isAfterSwitch = false
  const play = async (fixture: BrokerFixture): Promise<void> => {
    const { cluster } = fixture
    const node = fixture.node(3)
    const home = (): string => fixture.replica(3, 't')?.log.directory().path ?? ''
    const move = async (path: string): Promise<void> => {
      const moves = [{ topic: 't', partition: partitionIndex(0), path }]
      const outcome = await fixture.request(3, 'alter-replica-log-dirs', { moves })
      expect(outcome.ok && outcome.value.moves.map(({ error }) => error)).toEqual([undefined])
    }
    // A future log syncs every append. After the switch, one more write applies the topic's flush mode.
    await fixture.topic('t', [3], { flush: 'interval' })
    await fixture.sleep(1000)
    for (const { host } of cluster.nodes) cluster.network.links.cut(node.host, host)
    const from = home()
    const to = from === '/data' ? '/more' : '/data'
    node.machine.disk.faults.inject({ on: 'write', code: 'no-space', afterCount, pathPrefix: to })
    await move(to)
    await fixture.sleep(500)
    const hasFailed = cluster.telemetry.lines().some(({ event }) => event === 'log-move-failed')
    isAfterSwitch = hasFailed && home() === to
    if (!isAfterSwitch) return
    await fixture.until(() => fixture.replica(3, 't')?.isWritable() === true)
    await move(from)
    await fixture.sleep(3000)
    expect(home()).toBe(to)
    cluster.network.links.healAll()
    await fixture.until(() => home() === from)
  }
  await withBrokers(3, play, { 'log.dirs': '/data,/more' })
  return isAfterSwitch
}

test('a move back waits for the controller, even if the first move failed after its switch', async () => {
  let isCovered = false
  for (let afterCount = 0; afterCount < 10 && !isCovered; afterCount++)
    isCovered = await movesBackAfterFault(afterCount)
  expect(isCovered).toBe(true)
})

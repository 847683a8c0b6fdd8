/** The copy of a move back takes the place of the old log, so it waits until the controller has heard of the move there. */
import { expect, test } from 'vitest'
import { partitionIndex } from '../../../../src/base/id.ts'
import { type BrokerStage, onBrokers } from './stage.ts'

/** Fails one write of a move on a broker that is cut off. True if that write came after the hand-over. */
async function movesBackAfterFault(afterCount: number): Promise<boolean> {
  let isAfterHandOver = false
  const play = async (stage: BrokerStage): Promise<void> => {
    const { cluster } = stage
    const node = stage.node(3)
    const home = (): string => stage.replica(3, 't')?.log.home().path ?? ''
    const move = async (path: string): Promise<void> => {
      const moves = [{ topic: 't', partition: partitionIndex(0), path }]
      const outcome = await stage.ask(3, 'alter-replica-log-dirs', { moves })
      expect(outcome.ok && outcome.value.moves.map(({ error }) => error)).toEqual([undefined])
    }
    // A copy is flushed at each append: after the hand-over, a write gives it the topic's flush mode.
    await stage.topic('t', [3], { flush: 'interval' })
    await stage.sleep(1000)
    for (const { host } of cluster.nodes) cluster.network.links.cut(node.host, host)
    const from = home()
    const to = from === '/data' ? '/more' : '/data'
    node.machine.disk.faults.inject({ on: 'write', code: 'no-space', afterCount, pathPrefix: to })
    await move(to)
    await stage.sleep(500)
    const hasFailed = cluster.telemetry.lines().some(({ event }) => event === 'log-move-failed')
    isAfterHandOver = hasFailed && home() === to
    if (!isAfterHandOver) return
    await stage.until(() => stage.replica(3, 't')?.isWritable() === true)
    await move(from)
    await stage.sleep(3000)
    expect(home()).toBe(to)
    cluster.network.links.healAll()
    await stage.until(() => home() === from)
  }
  await onBrokers(3, play, { 'log.dirs': '/data,/more' })
  return isAfterHandOver
}

test('a move back waits for the controller, also when the move there failed after its hand-over', async () => {
  let isMet = false
  for (let afterCount = 0; afterCount < 10 && !isMet; afterCount++)
    isMet = await movesBackAfterFault(afterCount)
  expect(isMet).toBe(true)
})

/** Tests DescribeLogDirs on a broker with so many logs that other work runs while they are described. */
import { expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { partitionIndex } from '../../../../../src/base/id.ts'
import { localNodePrincipal } from '../../../../../src/protocol/core/api/request-context.ts'
import { type Clock } from '../../../../../src/ports/clock.ts'
import { type BrokerFixture, withBrokers } from '../broker-fixture.ts'

const partitionCount = 1100
const context = {
  principal: localNodePrincipal,
  listener: '',
  clientId: '',
  peer: '',
  deadlineAtMs: Infinity,
}

test('a log that moves to another directory during DescribeLogDirs is described exactly once', async () => {
  let nextPauseMs = 0
  const withLongPause = (clock: Clock): Clock => ({
    ...clock,
    after: (delayMs, work) => {
      const timer = clock.after(delayMs + nextPauseMs, work)
      nextPauseMs = 0
      return timer
    },
  })
  const body = async (fixture: BrokerFixture): Promise<void> => {
    const assignments = Array.from({ length: partitionCount }, () => [1]) as never
    const topics = [{ name: 'wide', assignments, configs: {} }]
    await fixture.request(1, 'create-topics', { topics, validateOnly: false })
    const broker = present(fixture.node(1).node?.internals().broker(), 'the broker')
    await fixture.until(() => [...broker.hosted()].length === partitionCount)
    await fixture.sleep(5000)
    const pathOf = (partition: number) =>
      fixture.replica(1, 'wide', partition)?.log.directory().path
    const moves = [0, 1, partitionCount - 2, partitionCount - 1].map((partition) => ({
      topic: 'wide',
      partition: partitionIndex(partition),
      path: pathOf(partition) === '/data' ? '/more' : '/data',
    }))

    nextPauseMs = 20_000
    let isDescribed = false
    const handled = Promise.resolve(broker.handle('describe-log-dirs', {}, context))
    const describing = handled.finally(() => (isDescribed = true))
    await fixture.request(1, 'alter-replica-log-dirs', { moves })
    await fixture.until(() => moves.every(({ partition, path }) => pathOf(partition) === path))
    expect(isDescribed).toBe(false)

    const outcome = await describing
    const logs = outcome.ok ? outcome.value.directories.flatMap((each) => each.logs) : []
    expect(logs).toHaveLength(partitionCount)
    expect(new Set(logs.map(({ partition }) => partition)).size).toBe(partitionCount)
  }
  await withBrokers(1, body, { 'log.dirs': '/data,/more' }, (_, __, ports) => ({
    ...ports,
    clock: withLongPause(ports.clock),
  }))
})

/**
 * Tests that tiered storage skips nothing silently: whenever it continues without an object, it logs which one and why.
 */
import { expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { withTieredCluster, type TieredFixture } from './tiered-fixture.ts'

function restart(fixture: TieredFixture): void {
  fixture.on.cluster.stop(fixture.node(1), 'kill')
  fixture.on.cluster.start(fixture.node(1))
}

interface Cause {
  readonly replicas: readonly number[]
  /** Called once offsets 0 to 4 are only in the store. */
  readonly trigger: (fixture: TieredFixture) => Promise<void>
  readonly reason: RegExp
}

const causes: Readonly<Record<string, Cause>> = {
  'the producer state of a corrupt object is dropped': {
    replicas: [1],
    trigger: async (fixture) => {
      fixture.store.objects.get(present(fixture.keys('.records').at(-1), 'an object'))?.fill(0)
      restart(fixture)
      await fixture.send(5, 6)
    },
    reason: /\.records in sim:\/\/bucket cannot be used/,
  },
  'an operator resets a partition with begin-anew': {
    replicas: [1],
    trigger: async (fixture) => {
      const key = present(fixture.keys('.records')[0], 'an object')
      fixture.store.objects.clear()
      fixture.store.objects.set(key.replace(/[^/]*$/, 'begin-anew'), new Uint8Array())
      restart(fixture)
      await fixture.send(5, 6)
    },
    reason: /records of t-0 below offset 5 are discarded/,
  },
  'an unclean leader lacks records that the store has': {
    replicas: [1, 2],
    trigger: async (fixture) => {
      fixture.on.cluster.stop(fixture.node(2), 'kill')
      await fixture.send(5, 10)
      await fixture.awaitLocalStart([1], 10)
      fixture.on.cluster.start(fixture.node(2))
      await fixture.failOver(1, 2)
    },
    reason: /t-0 lacks records .* Offsets 0 to 9 are set aside/,
  },
}

test.each(Object.entries(causes))('%s: it is logged once', async (_, cause) => {
  const { replicas, trigger, reason } = cause
  await withTieredCluster(2 * replicas.length - 1, async (fixture) => {
    await fixture.create(replicas, {
      'unclean.leader.election.enable': 'true',
      'min.insync.replicas': '1',
    })
    await fixture.send(0, 5)
    await fixture.awaitLocalStart(replicas, 5)
    await trigger(fixture)
    const loggedLevels = (): readonly string[] =>
      fixture.on.cluster.telemetry
        .lines()
        .flatMap(({ level, fields }) => (reason.test(String(fields['reason'])) ? level : []))
    await fixture.on.until(() => loggedLevels().length > 0)
    await fixture.on.sleep(1000)
    expect(loggedLevels()).toEqual([expect.stringMatching(/warn|error/)])
  })
})

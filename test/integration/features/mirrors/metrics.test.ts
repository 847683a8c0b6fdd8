/** Tests the `sluice_mirror_*` metrics. */
import { expect, test } from 'vitest'
import { withKafkaSource } from './mirror-fixture.ts'

test('metrics show a mirror partition’s lag and whether it is waiting or stopped, and a promoted topic has none', async () => {
  await withKafkaSource(1, async (fixture) => {
    const shows = async (expected: string): Promise<string> =>
      fixture.eventually(async () => {
        const all = (await fixture.brokers.node(1).node?.metrics()) ?? []
        const shown = all
          .filter(({ name }) => name.startsWith('sluice_mirror_') && !name.endsWith('_seconds'))
          .map(
            ({ name, samples }) =>
              `${name.replace('sluice_mirror_', '')}=${samples[0]?.value ?? ''}`,
          )
        return shown.join(' ') === expected && expected
      })
    const lagSeconds = async (): Promise<number> => {
      const all = (await fixture.brokers.node(1).node?.metrics()) ?? []
      return all.find(({ name }) => name === 'sluice_mirror_lag_seconds')?.samples[0]?.value ?? NaN
    }
    fixture.fill(fixture.log(), 50)
    await fixture.start({ bytesPerSecondMax: 1 })
    await shows('behind_offsets=49 waiting=0 stopped=0')
    await fixture.eventually(async () => (await lagSeconds()) > 5)
    await fixture.start()
    await shows('behind_offsets=0 waiting=0 stopped=0')
    await fixture.eventually(async () => (await lagSeconds()) < 2)
    fixture.kafka.outages.set(1, 'down')
    await shows('behind_offsets= waiting=1 stopped=0')
    await fixture.eventually(async () => (await lagSeconds()) > 5)
    fixture.log().elect(2, 3)
    await shows('behind_offsets= waiting=0 stopped=1')
    await fixture.mirrors.promote({ now: true })
    expect(await shows('')).toBe('')
  })
})

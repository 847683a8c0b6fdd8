/** Tests the `sluice_mirror_*` metrics. */
import { expect, test } from 'vitest'
import { withKafkaSource } from './mirror-fixture.ts'

test('metrics show a mirror partition’s lag and whether it is waiting or stopped, and a promoted topic has none', async () => {
  await withKafkaSource(1, async (stage) => {
    const shows = async (expected: string): Promise<string> =>
      stage.eventually(async () => {
        const all = (await stage.brokers.node(1).node?.metrics()) ?? []
        const shown = all
          .filter(({ name }) => name.startsWith('sluice_mirror_'))
          .map(
            ({ name, samples }) =>
              `${name.replace('sluice_mirror_', '')}=${samples[0]?.value ?? ''}`,
          )
        return shown.join(' ') === expected && expected
      })
    stage.fill(stage.log(), 50)
    await stage.start({ bytesPerSecondMax: 1 })
    await shows('behind_offsets=49 waiting=0 stopped=0')
    await stage.start()
    await shows('behind_offsets=0 waiting=0 stopped=0')
    stage.kafka.outages.set(1, 'down')
    await shows('behind_offsets=0 waiting=1 stopped=0')
    stage.log().elect(2, 3)
    await shows('behind_offsets=0 waiting=0 stopped=1')
    await stage.mirrors.promote({ now: true })
    expect(await shows('')).toBe('')
  })
})

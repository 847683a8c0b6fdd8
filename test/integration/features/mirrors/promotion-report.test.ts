/** Tests the report of differences that a promotion returns. */
import { expect, test } from 'vitest'
import { promotionLines } from '../../../../src/features/mirrors/cli/mirror.ts'
import { withKafkaSource } from './mirror-fixture.ts'

test('a promotion without differences reports that nothing was left behind, and omits resolved problems', async () => {
  await withKafkaSource(1, async (fixture) => {
    const { kafka } = fixture
    fixture.fill(fixture.log(), 3)
    for (const group of ['a', 'b']) kafka.commit(group, 'orders-0', 2)
    kafka.outages.set(2, 'down')
    await fixture.start({ syncMs: 60_000 })
    await fixture.eventually(async () =>
      /not copied/.test((await fixture.mirrors.describe()).problems.join()),
    )
    kafka.outages.clear()
    const promoted = await fixture.mirrors.promote()
    expect(promoted).toMatchObject({ differences: [], problems: [] })
    expect(promotionLines(promoted)).toEqual({
      lines: [
        'Promoted: orders. Nothing was left behind. Applications can switch to this cluster.',
      ],
      isComplete: true,
    })
  })
})

test('a mirror of a Sluice cluster says that its scheduled records and schedules stay behind', async () => {
  await withKafkaSource(1, async (fixture) => {
    for (const name of ['orders', '__scheduled']) fixture.kafka.create(name, 1)
    expect((await fixture.start()).problems.join()).toMatch(/scheduled records and schedules/i)
    const promoted = await fixture.mirrors.promote()
    expect(promoted.differences).toMatchObject([{ kind: 'unchecked' }])
    expect(promotionLines(promoted).lines.join()).not.toContain('Nothing was left behind')
  })
})

test('a setting beyond this cluster’s limit gets the nearest valid value, and is reported', async () => {
  await withKafkaSource(1, async (fixture) => {
    fixture.kafka.create('orders', 1, { 'max.message.bytes': '104857600', 'segment.bytes': '1000' })
    expect((await fixture.start()).problems.join()).toContain(
      'The nearest valid value, 67108864, applies',
    )
    const promoted = await fixture.mirrors.promote()
    expect(promoted.differences).toMatchObject([
      { kind: 'config', topic: 'orders', key: 'max.message.bytes' },
      { kind: 'config', topic: 'orders', key: 'segment.bytes' },
    ])
    expect(promotionLines(promoted).lines.join()).not.toContain('Nothing was left behind')
    expect(await fixture.client.admin.describeConfig({ type: 'topic', name: 'orders' })).toEqual(
      expect.arrayContaining([
        expect.objectContaining({ key: 'max.message.bytes', value: '67108864' }),
        expect.objectContaining({ key: 'segment.bytes', value: '16384' }),
      ]),
    )
  })
})

test.each(['gone', 'reachable', 'stopped'] as const)(
  'a forced promotion lists the topics that were never created here, also after a restart (source: %s)',
  async (state) => {
    await withKafkaSource(1, async (fixture) => {
      const { kafka, brokers, mirrors } = fixture
      fixture.log()
      kafka.create('unsafe', 1, { 'retention.bytes': '-2' })
      await fixture.client.admin.createTopic('taken')
      await fixture.start()
      kafka.create('taken', 1)
      await fixture.eventually(async () =>
        /taken already exists/.test((await mirrors.describe()).problems.join()),
      )
      if (state === 'gone') kafka.outages.set(1, 'down').set(2, 'down')
      if (state === 'stopped') await mirrors.stop()
      brokers.cluster.stop(brokers.node(1), 'power-loss')
      brokers.cluster.start(brokers.node(1))
      const promoted = await mirrors.promote({ now: true })
      const named = promoted.differences.filter(({ kind }) => kind === 'topic')
      expect(named.map(({ topic }) => topic)).toEqual(['unsafe', 'taken'])
      expect(promotionLines(promoted).lines.join()).toContain('retention.bytes=-2 of unsafe')
    })
  },
)

test('all differences of many topics and groups are counted, and their reports are deleted with the mirror', async () => {
  await withKafkaSource(1, async (fixture) => {
    const { kafka, brokers, mirrors } = fixture
    const names = Array.from({ length: 25 }, (_, index) => `topic-${index}`)
    for (const name of names) kafka.create(name, 1, { 'confluent.tier': 'x' })
    for (let index = 0; index < 510; index++) kafka.commit(`group-${index}`, 'topic-0-0', 5)
    await fixture.start({ syncMs: 60_000 })
    const { differences } = await mirrors.promote()
    expect(differences.filter(({ kind }) => kind === 'config')).toHaveLength(25)
    expect(differences.filter(({ group }) => group !== undefined)).toHaveLength(500)
    expect(JSON.stringify(differences)).toContain(
      'topic-0 has 10 more differences of the kind offset',
    )
    for (const name of names) await fixture.client.admin.deleteTopic(name)
    await mirrors.stop()
    await fixture.eventually(async () => (await mirrors.list()).length === 0)
    const image = brokers.cluster.partsOf(brokers.node(1))?.metadata.current()
    expect([...(image?.configs.keys() ?? ['mirror/'])].join()).not.toContain('mirror/')
  })
})

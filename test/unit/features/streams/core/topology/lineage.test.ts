/** A lineage is a stored format. If it changed for the same topology, applications would refuse to start after an upgrade. */
import { expect, test } from 'vitest'
import {
  serde,
  StreamsBuilder,
  topic,
  windows,
} from '../../../../../../src/features/streams/sdk/index.ts'
import { Dataflow } from '../../../../../../src/features/streams/core/topology/changes/dataflow.ts'
import {
  decodeLineage,
  encodeLineage,
  pathsFrom,
} from '../../../../../../src/features/streams/core/topology/changes/lineage.ts'

const text = { key: serde.string, value: serde.string }

test('the lineage of a topology is the same in every release', () => {
  const builder = new StreamsBuilder()
  const stream = builder.stream(topic('in', text)).filter(Boolean)
  const table = stream.toTable({ store: 'latest' })
  table.join(table, String, { store: 'parents', foreignKey: String, value: serde.string })
  stream
    .leftJoin(stream.selectKey(String), String, { store: 'pairs', withinMs: 5, graceMs: 0 })
    .groupByKey()
    .windowedBy(windows.session({ gapMs: 5, graceMs: 0 }))
    .count({ store: 'sessions' })
    .suppress({ store: 'final', until: 'window-closes' })
    .toStream()
    .foreach(String)
  const paths = pathsFrom(new Dataflow(builder.build()), 'in')
  const fill = { version: 'v', step: 1, position: 7, targetIds: ['s1'] }
  const lineage = { paths, retiredIds: ['s2'], isComplete: true, fill }
  expect(encodeLineage(lineage)).toMatchInlineSnapshot(`
    [
      "@fill,v,1,7,s1",
      "@s1mtv6ja,x32k,ecaa,01ni,jfdb",
      "@rlp7nfs,q3yk",
      "@slp7nfs,y30h,ecaa,01ni,6vau",
      "@r1ns8q8v,q3yk",
      "@smmmrh7,n537,4aj9,01ni,jfdb",
      "@r1wackac,q3yk",
      "@sqh5jku,0znk,l2vj,01ni,kkn9",
      "@s1zabx4,0znk,l2vj,01ni,kkn9",
      "@s1ux6wrc,a238,hinu,01ni,3bk7",
      "@s1pma37u,2tqb,9dte,01ni,ttr6",
      "@odr69rf,rxah",
      "@all",
      "@-s2",
    ]
  `)
  expect(decodeLineage(`streams1 x ${encodeLineage(lineage).join(' ')} t=1`)).toEqual(lineage)
})

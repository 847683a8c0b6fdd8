/** The labels of the topology diagram, and the logo that the console shares with the site. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { graphOf } from '../../../../../src/features/streams/console/topology-graph.ts'
import { type GroupView } from '../../../../../src/protocol/http/core/views.ts'

test('only internal topics lose the prefix of their application', () => {
  const topology = [
    {
      id: '0',
      reads: ['grow-in'],
      writes: ['grow-words-repartition'],
      outputs: ['grow-out'],
      changelogs: [],
    },
  ]
  const { boxes } = graphOf({
    group: 'grow',
    topology,
    partitions: [],
    members: [],
  } as unknown as GroupView)
  const titles = [...boxes.values()].flatMap(({ topic, title }) =>
    topic === undefined ? [] : title,
  )
  expect(titles.sort()).toEqual(['grow-in', 'grow-out', 'words-repartition'])
})

test('the console and the site have the same logo', () => {
  const read = (path: string) =>
    readFileSync(new URL(`../../../../../${path}`, import.meta.url), 'utf8')
  const [shape = 'no path'] = /<path d="[^"]+"/.exec(read('docs/.vitepress/logo.svg')) ?? []
  expect(read('src/console/main.tsx')).toContain(shape)
})

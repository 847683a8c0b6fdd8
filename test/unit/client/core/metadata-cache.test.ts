/** Tests which metadata responses the client's cache accepts. */
import { expect, test } from 'vitest'
import {
  clusterId,
  epoch,
  nodeId,
  offset,
  partitionEpoch,
  partitionIndex,
  topicId,
} from '../../../../src/base/id.ts'
import { type MetadataResponse } from '../../../../src/protocol/core/api/metadata.ts'
import { MetadataCache } from '../../../../src/client/core/metadata-cache.ts'

const id = topicId('AAAAAAAAAAAAAAAAAAAABQ')

function response(
  at: number,
  leader: number,
  cluster = 'AAAAAAAAAAAAAAAAAAAACQ',
): MetadataResponse {
  return {
    clusterId: clusterId(cluster),
    metadataOffset: offset(at),
    brokers: [],
    topics: [
      {
        name: 't',
        id,
        partitions: [
          {
            partition: partitionIndex(0),
            leader: nodeId(leader),
            leaderEpoch: epoch(at),
            partitionEpoch: partitionEpoch(0),
            replicas: [],
            isr: [],
            elr: [],
          },
        ],
      },
    ],
  }
}

test('a response from a lagging broker never replaces a newer one', () => {
  const cache = new MetadataCache()
  expect(cache.update(response(10, 1))).toBe(true)
  expect(cache.update(response(5, 2))).toBe(true)
  expect(cache.leaderOf('t', 0)).toMatchObject({ topicId: id, leader: 1, leaderEpoch: 10 })
  cache.update(response(11, 3))
  expect(cache.leaderOf('t', 0)?.leader).toBe(3)
})

test('a response from another cluster is ignored', () => {
  const cache = new MetadataCache()
  cache.update(response(10, 1))
  expect(cache.update(response(20, 2, 'AAAAAAAAAAAAAAAAAAAADQ'))).toBe(false)
  expect(cache.leaderOf('t', 0)?.leader).toBe(1)
})

test('a topic or partition that no response mentioned is unknown', () => {
  const cache = new MetadataCache()
  cache.update(response(10, 1))
  expect(cache.leaderOf('t', 1)).toBeUndefined()
  expect(cache.topic('other')).toBeUndefined()
})

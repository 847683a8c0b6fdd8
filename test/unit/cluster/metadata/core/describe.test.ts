/** Tests the tree view of the metadata image. */
import { expect, test } from 'vitest'
import { describeImage, findNode } from '../../../../../src/cluster/metadata/core/describe.ts'
import { ControllerHarness } from '../../../../golden/controller/controller-harness.ts'

function tree(): ReturnType<typeof describeImage> {
  const harness = new ControllerHarness()
  harness.startBrokers(2, 1, 10)
  harness.create('orders', {
    assignments: [
      [1, 2],
      [2, 1],
    ],
    configs: { flush: 'interval' },
  })
  return describeImage(harness.image())
}

test('an image is a tree of brokers, topics, partitions, configs and features', () => {
  const names = (path: string): readonly string[] | undefined =>
    findNode(tree(), path)
      ?.children()
      .map(({ name }) => name)
  expect(names('/')).toEqual([
    'cluster',
    'features',
    'producer-ids',
    'brokers',
    'topics',
    'configs',
    'acls',
    'users',
  ])
  expect(names('/brokers')).toEqual(['1', '2', '10'])
  expect(names('topics/orders/partitions')).toEqual(['0', '1'])
  expect(findNode(tree(), '/topics/orders/partitions/1')?.value).toMatchObject({
    leader: 2,
    isr: [2, 1],
  })
  expect(findNode(tree(), '/configs/topic/orders')?.value).toEqual({
    flush: 'interval',
    'sluice.json.key.order': 'sorted',
  })
  expect(findNode(tree(), '/features')?.value).toEqual({
    'metadata.version': 10,
    'transaction.version': 2,
  })
  expect(findNode(tree(), '/cluster')?.value).toMatchObject({ brokerCount: 3, partitionCount: 2 })
})

test('each value in the tree has a path', () => {
  expect(findNode(tree(), '/cluster/brokerCount')?.value).toEqual({ brokerCount: 3 })
  expect(findNode(tree(), '/cluster/brokerCount/x')).toBeUndefined()
})

test('an unknown path has no node', () => {
  expect(findNode(tree(), '/topics/nothing')).toBeUndefined()
})

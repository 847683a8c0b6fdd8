/**
 * Presents the metadata image as a browsable tree, like Kafka's metadata shell:
 *
 *     /cluster                      offset and epoch of the image, and counts
 *     /features                     name: level
 *     /producer-ids                 the next unallocated ID
 *     /brokers/1                    a registration
 *     /topics/NAME                  ID and partition count
 *     /topics/NAME/partitions/0     a partition's replication state
 *     /acls/topic/NAME              one child per ACL
 *     /users/NAME                   mechanism: iterations
 *     /configs/topic/NAME           key: value; also /configs/broker/1 and /configs/cluster
 *     /configs/user/NAME            quotas; also /configs/client/ID and /configs/ip/ADDRESS
 */
import { resourceTypes } from '../../../protocol/core/security/acl.ts'
import { type MetadataImage, type TopicImage, type UserCredentials } from './image/image.ts'

/** A node of the tree. It can have children, a value, or both. */
export interface MetadataNode {
  readonly name: string
  /** Plain JSON. */
  readonly value?: Readonly<Record<string, unknown>>
  readonly children: () => readonly MetadataNode[]
}

/** Returns the root of the tree. Children are created lazily, so a large image is cheap to browse. */
export function describeImage(image: MetadataImage): MetadataNode {
  return directory('', () => [
    leaf('cluster', describeCluster(image)),
    leaf('features', Object.fromEntries(byName([...image.features.entries()]))),
    leaf('producer-ids', { next: image.nextProducerId }),
    directory('brokers', () =>
      byName([...image.brokers.entries()]).map(([id, broker]) => leaf(`${id}`, { ...broker })),
    ),
    directory('topics', () =>
      byName([...image.topicIds.entries()]).flatMap(([, id]) => {
        const topic = image.topics.get(id)
        return topic === undefined ? [] : [describeTopic(topic)]
      }),
    ),
    describeConfigs(image),
    directory('acls', () => describeAcls(image)),
    directory('users', () =>
      byName([...image.users.entries()]).map(([name, credentials]) =>
        leaf(name, describeCredentials(credentials)),
      ),
    ),
  ])
}

/** Finds the node at a path such as `/topics/orders/partitions/0`, or a single field as in `/cluster/brokerCount`. */
export function findNode(root: MetadataNode, path: string): MetadataNode | undefined {
  let node = root
  for (const name of path.split('/').filter((part) => part !== '')) {
    const below = node.children().find((child) => child.name === name) ?? valueIn(node, name)
    if (below === undefined) return undefined
    node = below
  }
  return node
}

function valueIn({ value }: MetadataNode, name: string): MetadataNode | undefined {
  const isThere = value !== undefined && Object.hasOwn(value, name)
  return isThere ? leaf(name, { [name]: value[name] }) : undefined
}

function describeCluster(image: MetadataImage): Readonly<Record<string, unknown>> {
  let partitionCount = 0
  for (const topic of image.topics.values()) partitionCount += topic.partitions.length
  return {
    metadataOffset: image.offset,
    metadataEpoch: image.epoch,
    brokerCount: image.brokers.size,
    topicCount: image.topics.size,
    partitionCount,
  }
}

function describeTopic(topic: TopicImage): MetadataNode {
  const partitions = directory('partitions', () =>
    topic.partitions.map((partition, index) => leaf(`${index}`, { ...partition })),
  )
  const value = { id: topic.id, partitionCount: topic.partitions.length }
  return { name: topic.name, value, children: () => [partitions] }
}

function describeConfigs(image: MetadataImage): MetadataNode {
  const ofType = (type: string): readonly MetadataNode[] =>
    byName([...image.configs.entries(), ...image.quotas.entries()])
      .filter(([resource]) => resource.startsWith(`${type}/`))
      .map(([resource, config]) => leaf(resource.slice(type.length + 1), config))
  return directory('configs', () => [
    leaf('cluster', image.configs.get('cluster/') ?? {}),
    directory('broker', () => ofType('broker')),
    directory('client', () => ofType('client')),
    directory('ip', () => ofType('ip')),
    directory('topic', () => ofType('topic')),
    directory('user', () => ofType('user')),
  ])
}

function describeAcls(image: MetadataImage): readonly MetadataNode[] {
  return resourceTypes.map((type) =>
    directory(type, () => {
      const acls = [...image.acls.values()].filter(({ resourceType }) => resourceType === type)
      const names = new Set(acls.map(({ name }) => name))
      return [...names]
        .toSorted()
        .map((name) =>
          directory(name, () =>
            acls
              .filter((acl) => acl.name === name)
              .map((acl, index) => leaf(`${index}`, { ...acl })),
          ),
        )
    }),
  )
}

/** Omits the keys, which would allow an offline attack on the password. */
function describeCredentials(credentials: UserCredentials): Readonly<Record<string, number>> {
  return Object.fromEntries(
    Object.entries(credentials).map(([mechanism, { iterations }]) => [mechanism, iterations]),
  )
}

function leaf(name: string, value: Readonly<Record<string, unknown>>): MetadataNode {
  return { name, value, children: () => [] }
}

function directory(name: string, children: () => readonly MetadataNode[]): MetadataNode {
  return { name, children }
}

// Sorts numeric keys by value and string keys lexicographically.
function byName<K extends string | number, V>(
  entries: readonly (readonly [K, V])[],
): readonly (readonly [K, V])[] {
  return entries.toSorted(([left], [right]) => (left < right ? -1 : 1))
}

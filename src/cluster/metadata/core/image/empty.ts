/** The image before the first record of the metadata log. */
import { PersistentMap } from '../../../../base/persistent-map.ts'
import { epoch, offset } from '../../../../base/id.ts'
import { type MetadataImage } from './image.ts'
import { noMirrors } from './mirrors.ts'

export const emptyImage: MetadataImage = {
  offset: offset(0),
  epoch: epoch(0),
  brokers: PersistentMap.empty(),
  topics: PersistentMap.empty(),
  topicIds: PersistentMap.empty(),
  configs: PersistentMap.empty(),
  quotas: PersistentMap.empty(),
  features: PersistentMap.empty(),
  nextProducerId: 0,
  mirrors: noMirrors,
  acls: PersistentMap.empty(),
  users: PersistentMap.empty(),
}

/**
 * Branded types for IDs, offsets and epochs. The function named after each type validates a number or string and brands
 * it, so the rest of the code can trust the value.
 */
import { assert } from './assert.ts'

declare const name: unique symbol
type Branded<T, N extends string> = T & { readonly [name]: N }

/** ID of a node in the cluster (`node.id`): a non-negative integer. */
export type NodeId = Branded<number, 'NodeId'>
/** Increases with each registration of a broker. It is the offset of the broker's RegisterBroker record. */
export type BrokerEpoch = Branded<number, 'BrokerEpoch'>
/** Position of a record in a log: a non-negative safe integer. */
export type Offset = Branded<number, 'Offset'>
/** Leader epoch of a partition, or epoch of the metadata quorum: a non-negative integer. */
export type Epoch = Branded<number, 'Epoch'>
/** Version of a partition's leader and ISR state in the metadata: a non-negative integer. */
export type PartitionEpoch = Branded<number, 'PartitionEpoch'>
/** Zero-based index of a partition in its topic. */
export type PartitionIndex = Branded<number, 'PartitionIndex'>
/** ID of a topic: 16 random bytes as 22 base64url characters. A topic that is deleted and recreated gets a new ID. */
export type TopicId = Branded<string, 'TopicId'>
/** ID of a log directory, assigned when it is formatted: 22 base64url characters. */
export type DirectoryId = Branded<string, 'DirectoryId'>
/** ID of the cluster: 22 base64url characters. */
export type ClusterId = Branded<string, 'ClusterId'>
/** ID of one run of a broker process: 22 base64url characters. */
export type IncarnationId = Branded<string, 'IncarnationId'>

export const uuidPattern = /^[A-Za-z0-9_-]{22}$/

function isCount(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0
}

export function isInt32Count(value: number): boolean {
  return isCount(value) && value <= 0x7fffffff
}

/** Numbers are validated for every request or record, so the message is built only on failure. */
function invalid(kind: string, value: number): void {
  assert(false, `not ${kind}: ${String(value)}`)
}

export function nodeId(value: number): NodeId {
  if (!isInt32Count(value)) invalid('a node ID', value)
  return value as NodeId
}

export function brokerEpoch(value: number): BrokerEpoch {
  if (!isCount(value)) invalid('a broker epoch', value)
  return value as BrokerEpoch
}

export function offset(value: number): Offset {
  if (!isCount(value)) invalid('an offset', value)
  return value as Offset
}

export function epoch(value: number): Epoch {
  if (!isInt32Count(value)) invalid('an epoch', value)
  return value as Epoch
}

export function partitionEpoch(value: number): PartitionEpoch {
  if (!isInt32Count(value)) invalid('a partition epoch', value)
  return value as PartitionEpoch
}

export function partitionIndex(value: number): PartitionIndex {
  if (!isInt32Count(value)) invalid('a partition index', value)
  return value as PartitionIndex
}

/** Returns true if the string has the form of a 16-byte ID: 22 base64url characters. */
export function isUuid(value: string): boolean {
  return uuidPattern.test(value)
}

export function topicId(value: string): TopicId {
  if (!isUuid(value)) assert(false, `not a topic ID: ${value}`)
  return value as TopicId
}

export function directoryId(value: string): DirectoryId {
  assert(isUuid(value), `not a directory ID: ${value}`)
  return value as DirectoryId
}

export function clusterId(value: string): ClusterId {
  assert(isUuid(value), `not a cluster ID: ${value}`)
  return value as ClusterId
}

export function incarnationId(value: string): IncarnationId {
  assert(isUuid(value), `not an incarnation ID: ${value}`)
  return value as IncarnationId
}

/** Returns a partition's key in maps. */
export function partitionKey(id: { readonly topicId: string; readonly partition: number }): string {
  return `${id.topicId}/${id.partition}`
}

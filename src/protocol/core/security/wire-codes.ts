/** Kafka's numeric codes for ACL fields and SCRAM mechanisms, as used on the wire and in the metadata log. */
import { type Acl, type AclOperation, type PatternType, type ResourceType } from './acl.ts'
import { type ScramMechanism } from './scram.ts'

export const resourceTypeNumbers: Readonly<Record<ResourceType, number>> = {
  topic: 2,
  group: 3,
  cluster: 4,
  'transactional-id': 5,
}

export const patternTypeNumbers: Readonly<Record<PatternType, number>> = { literal: 3, prefixed: 4 }

export const operationNumbers: Readonly<Record<AclOperation, number>> = {
  all: 2,
  read: 3,
  write: 4,
  create: 5,
  delete: 6,
  alter: 7,
  describe: 8,
  'cluster-action': 9,
  'describe-configs': 10,
  'alter-configs': 11,
  'idempotent-write': 12,
}

export const permissionNumbers: Readonly<Record<Acl['permission'], number>> = { deny: 2, allow: 3 }

export const mechanismNumbers: Readonly<Record<ScramMechanism, number>> = {
  'SCRAM-SHA-256': 1,
  'SCRAM-SHA-512': 2,
}

/** Returns the name that has a code, or undefined if the code is unknown. */
export function nameOfCode<W extends string>(
  numbers: Readonly<Record<W, number>>,
  number: number,
): W | undefined {
  return (Object.keys(numbers) as W[]).find((name) => numbers[name] === number)
}

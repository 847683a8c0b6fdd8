/**
 * A small schema language for messages. A shape lists a message's fields, and a kind describes the values of one field.
 * The TypeScript type, the fields in `proto/`, the protobuf mapping (`protocol/grpc/mapping`), input validation and
 * random test values are all derived from the shape.
 *
 * A kind describes what a value is, never how it is encoded.
 */
import { MalformedBytesError } from '../../../base/bytes.ts'
import {
  type BrokerEpoch,
  type ClusterId,
  type DirectoryId,
  type Epoch,
  type IncarnationId,
  isUuid,
  type NodeId,
  type Offset,
  type PartitionEpoch,
  type PartitionIndex,
  type TopicId,
} from '../../../base/id.ts'
import { type ErrorCode, type ItemError } from './error-code.ts'

type KindForm =
  | {
      readonly is:
        | 'text'
        | 'flag'
        | 'real'
        | 'bytes'
        | 'own-bytes'
        | 'records'
        | 'error'
        | 'error-code'
    }
  /** Either `true` or absent. */
  | { readonly is: 'mark' }
  | { readonly is: 'exactly'; readonly value: string | number }
  | { readonly is: 'id'; readonly what: string }
  | { readonly is: 'number'; readonly what: string; readonly min: number; readonly max: number }
  /** An enum. An unknown value decodes as `other`, or is rejected if there is no `other`. */
  | { readonly is: 'word'; readonly words: readonly string[]; readonly other?: string }
  /** With `isSome`, the list is never empty: the field is omitted instead. */
  | { readonly is: 'list'; readonly of: Kind; readonly isSome?: true }
  | { readonly is: 'dictionary'; readonly of: Kind }
  | { readonly is: 'shape'; readonly fields: Fields }
  /** A union of kinds. */
  | { readonly is: 'either'; readonly kinds: readonly Kind[] }

/**
 * Describes values of type `T`. `values` is a phantom field that carries `T` for the compiler and never exists at run
 * time.
 */
export type Kind<T = unknown> = KindForm & { readonly values?: T }

/** The kind of a field that may be absent. */
export type OptionalKind<T = unknown> = Kind<T> & { readonly isOptional: true }

export interface Fields {
  readonly [name: string]: Kind
}

/** A kind whose values are objects with these fields. */
export type Shape<F extends Fields = Fields> = Kind<Values<F>> & {
  readonly is: 'shape'
  readonly fields: F
}

/** The type of a kind's values. */
export type Value<K> = K extends { readonly values?: infer T } ? T : never

type Values<F extends Fields> = Flat<
  {
    readonly [N in keyof F as F[N] extends OptionalKind ? never : N]: Value<F[N]>
  } & {
    readonly [N in keyof F as F[N] extends OptionalKind ? N : never]?: Value<F[N]>
  }
>

type Flat<T> = { readonly [N in keyof T]: T[N] }

export const text: Kind<string> = { is: 'text' }
export const flag: Kind<boolean> = { is: 'flag' }
export const trueOrAbsent: Kind<true> = { is: 'mark' }
export const bytes: Kind<Uint8Array> = { is: 'bytes' }
/** Bytes that are copied on decoding because they are long-lived. A view would keep the entire frame in memory. */
export const copiedBytes: Kind<Uint8Array> = { is: 'own-bytes' }
/** An error code with its message. */
export const error: Kind<ItemError> = { is: 'error' }
/** An error code without a message. */
export const errorCode: Kind<ErrorCode> = { is: 'error-code' }
/** Complete record batches, as slices to be sent back to back. The receiver gets them as a single slice. */
export const records: Kind<readonly Uint8Array[]> = { is: 'records' }

const int32Max = 0x7fffffff

type NumberKind<T> = Kind<T> & { readonly is: 'number' }
type IdKind<T> = Kind<T> & { readonly is: 'id' }

export function number<T = number>(what: string, min: number, max: number): NumberKind<T> {
  return { is: 'number', what, min, max }
}

/** A non-negative integer: a number of items, bytes or milliseconds. */
export const count = number('a count', 0, Number.MAX_SAFE_INTEGER)
/** A signed integer, such as a timestamp or an epoch with sentinel values. */
export const integer = number('an integer', Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER)
export const real: Kind<number> = { is: 'real' }
export const nodeId = number<NodeId>('a node ID', 0, int32Max)
export const partition = number<PartitionIndex>('a partition', 0, int32Max)
export const epoch = number<Epoch>('an epoch', 0, int32Max)
export const partitionEpoch = number<PartitionEpoch>('a partition epoch', 0, int32Max)
export const brokerEpoch = number<BrokerEpoch>('a broker epoch', 0, Number.MAX_SAFE_INTEGER)
export const offset = number<Offset>('an offset', 0, Number.MAX_SAFE_INTEGER)
export const producerId = number('a producer ID', 0, Number.MAX_SAFE_INTEGER)
export const producerEpoch = number('a producer epoch', 0, 32_767)

export const topicId: IdKind<TopicId> = { is: 'id', what: 'a topic ID' }
export const directoryId: IdKind<DirectoryId> = { is: 'id', what: 'a directory ID' }
export const clusterId: IdKind<ClusterId> = { is: 'id', what: 'a cluster ID' }
export const incarnationId: IdKind<IncarnationId> = { is: 'id', what: 'an incarnation ID' }

/**
 * A string enum. Unknown values, such as those from newer releases, decode as `other`, or are rejected if it is not
 * given.
 */
export function enumOf<const W extends string>(values: readonly W[], other?: NoInfer<W>): Kind<W> {
  return { is: 'word', words: values, ...(other !== undefined && { other }) }
}

export function literal<const T extends string | number>(value: T): Kind<T> {
  return { is: 'exactly', value }
}

export function list<T>(of: Kind<T>): Kind<readonly T[]> {
  return { is: 'list', of }
}

/** An optional list that is absent instead of empty. */
export function nonEmptyList<T>(of: Kind<T>): Kind<readonly T[]> & { readonly isOptional: true } {
  return { is: 'list', of, isSome: true, isOptional: true }
}

/** A map with arbitrary string keys. */
export function dictionary<T>(of: Kind<T>): Kind<Readonly<Record<string, T>>> {
  return { is: 'dictionary', of }
}

export function shape<const F extends Fields>(fields: F): Shape<F> {
  return { is: 'shape', fields }
}

/** A message without fields. */
export const emptyMessage: Kind<Readonly<Record<string, never>>> = { is: 'shape', fields: {} }

export function either<const K extends readonly Kind[]>(...kinds: K): Kind<Value<K[number]>> {
  return { is: 'either', kinds }
}

export function optional<K extends Kind>(kind: K): K & { readonly isOptional: true } {
  return { ...kind, isOptional: true }
}

/** An optional field that only the Kafka listener sets or reads. It is not sent over gRPC. */
export function kafkaOnly<K extends Kind>(
  kind: K,
): K & { readonly isOptional: true; readonly isKafkaOnly: true } {
  return { ...kind, isOptional: true, isKafkaOnly: true }
}

/** Returns `value` if it is an integer in the kind's range, and throws `MalformedBytesError` otherwise. */
export function readNumber<T>({ what, min, max }: NumberKind<T>, value: number): T {
  if (Number.isSafeInteger(value) && value >= min && value <= max) return value as T
  throw new MalformedBytesError(`not ${what}: ${value}`)
}

/** Returns `value` if it is a valid ID, and throws `MalformedBytesError` otherwise. */
export function readId<T>({ what }: IdKind<T>, value: string): T {
  if (isUuid(value)) return value as T
  throw new MalformedBytesError(`not ${what} (22 characters of base64url)`)
}

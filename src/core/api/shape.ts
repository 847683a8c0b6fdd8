/**
 * Says once what a message holds. A shape lists the fields of a message with their kinds; its TypeScript type, its way
 * to and from the wire (`edge/grpc/mapping`), the checks of what arrives and the random values of tests follow from it.
 *
 * The wire formats stay outside: a kind says what a value is, never how it is written.
 */
import { MalformedBytesError } from '../../base/bytes.ts'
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
} from '../../base/id.ts'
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
  /** `true`, and absent otherwise. */
  | { readonly is: 'mark' }
  | { readonly is: 'exactly'; readonly value: string | number }
  | { readonly is: 'id'; readonly what: string }
  | { readonly is: 'number'; readonly what: string; readonly min: number; readonly max: number }
  /** A word that is none of them is read as `other`; without `other` it is refused. */
  | { readonly is: 'word'; readonly words: readonly string[]; readonly other?: string }
  /** With `isSome` it is never empty: who has none leaves the field out. */
  | { readonly is: 'list'; readonly of: Kind; readonly isSome?: true }
  | { readonly is: 'dictionary'; readonly of: Kind }
  | { readonly is: 'shape'; readonly fields: Fields }
  /** One of several kinds. */
  | { readonly is: 'either'; readonly kinds: readonly Kind[] }

/** A kind describes values of type `T`. The compiler finds `T` in the field `values`, which no kind has when the program runs. */
export type Kind<T = unknown> = KindForm & { readonly values?: T }

/** The kind of a field that may be absent. */
export type OptionalKind<T = unknown> = Kind<T> & { readonly isOptional: true }

/** Fields by name. */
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
export const mark: Kind<true> = { is: 'mark' }
export const bytes: Kind<Uint8Array> = { is: 'bytes' }
/** Bytes that are copied when they arrive, since they are kept for long: a view would keep its whole frame. */
export const ownBytes: Kind<Uint8Array> = { is: 'own-bytes' }
/** Why something was not done. */
export const error: Kind<ItemError> = { is: 'error' }
/** The same without a sentence. */
export const errorCode: Kind<ErrorCode> = { is: 'error-code' }
/** Whole record batches, as slices to be sent one after the other. They arrive as one. */
export const records: Kind<readonly Uint8Array[]> = { is: 'records' }

const int32Max = 0x7fffffff

type NumberKind<T> = Kind<T> & { readonly is: 'number' }
type IdKind<T> = Kind<T> & { readonly is: 'id' }

export function number<T = number>(what: string, min: number, max: number): NumberKind<T> {
  return { is: 'number', what, min, max }
}

/** A number of things, bytes or milliseconds. */
export const count = number('a count', 0, Number.MAX_SAFE_INTEGER)
/** A whole number that may be negative: a time, or an epoch with special values. */
export const whole = number('an integer', Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER)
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

/** One of several words. `other` stands for words of newer builds, which are refused without it. */
export function word<const W extends string>(words: readonly W[], other?: NoInfer<W>): Kind<W> {
  return { is: 'word', words, ...(other !== undefined && { other }) }
}

export function exactly<const T extends string | number>(value: T): Kind<T> {
  return { is: 'exactly', value }
}

export function list<T>(of: Kind<T>): Kind<readonly T[]> {
  return { is: 'list', of }
}

/** At least one. The field is absent where there is none. */
export function some<T>(of: Kind<T>): Kind<readonly T[]> & { readonly isOptional: true } {
  return { is: 'list', of, isSome: true, isOptional: true }
}

/** Values by names that the caller chooses. */
export function dictionary<T>(of: Kind<T>): Kind<Readonly<Record<string, T>>> {
  return { is: 'dictionary', of }
}

export function shape<const F extends Fields>(fields: F): Shape<F> {
  return { is: 'shape', fields }
}

/** A message without fields. */
export const nothing: Kind<Readonly<Record<string, never>>> = { is: 'shape', fields: {} }

export function either<const K extends readonly Kind[]>(...kinds: K): Kind<Value<K[number]>> {
  return { is: 'either', kinds }
}

export function optional<K extends Kind>(kind: K): K & { readonly isOptional: true } {
  return { ...kind, isOptional: true }
}

/** An optional field that the Kafka listener fills or reads. It does not travel over gRPC. */
export function kafkaOnly<K extends Kind>(
  kind: K,
): K & { readonly isOptional: true; readonly isKafkaOnly: true } {
  return { ...kind, isOptional: true, isKafkaOnly: true }
}

/** The number, if it is one of its kind; else throws `MalformedBytesError`. */
export function readNumber<T>({ what, min, max }: NumberKind<T>, value: number): T {
  if (Number.isSafeInteger(value) && value >= min && value <= max) return value as T
  throw new MalformedBytesError(`not ${what}: ${value}`)
}

/** The id, if it is one; else throws `MalformedBytesError`. */
export function readId<T>({ what }: IdKind<T>, value: string): T {
  if (isUuid(value)) return value as T
  throw new MalformedBytesError(`not ${what} (22 characters of base64url)`)
}

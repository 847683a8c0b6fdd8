/** The earlier names of exported types. Programs that use them keep compiling. */
import { type KeySelector, type NewValueSerde } from '../../core/topology/builder/dsl.ts'

/** @deprecated Use `KeySelector`. */
export type ChosenKey<K, V, KG> = KeySelector<K, V, KG>

/** @deprecated Use `NewValueSerde`. */
export type MadeValue<V> = NewValueSerde<V>

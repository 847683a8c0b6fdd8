/**
 * An immutable map with structural sharing, implemented as a 32-way hash array mapped trie (HAMT). `set` and `delete`
 * copy only the few small arrays on the path to the key. Keys are numbers or strings. The iteration order depends only
 * on the keys, never on the order of updates.
 */

type Key = number | string

interface Leaf<K, V> {
  readonly kind: 'leaf'
  readonly hash: number
  /** Has more than one pair only if hashes collide. Sorted by the key as a string. */
  readonly pairs: readonly (readonly [K, V])[]
}

interface Branch<K, V> {
  readonly kind: 'branch'
  readonly bitmap: number
  readonly children: readonly (Leaf<K, V> | Branch<K, V>)[]
}

type MapNode<K, V> = Leaf<K, V> | Branch<K, V>

const bitsPerLevel = 5
const hashBits = 32

export class PersistentMap<K extends Key, V> {
  readonly #root: MapNode<K, V> | undefined
  readonly size: number

  private constructor(root: MapNode<K, V> | undefined, size: number) {
    this.#root = root
    this.size = size
  }

  static empty<K extends Key, V>(): PersistentMap<K, V> {
    return new PersistentMap<K, V>(undefined, 0)
  }

  get(key: K): V | undefined {
    const hash = hashOf(key)
    let node = this.#root
    for (let shift = 0; node?.kind === 'branch'; shift += bitsPerLevel) {
      const bit = bitFor(hash, shift)
      node = childAt(node, bit)
    }
    if (node?.hash !== hash) return undefined
    for (const pair of node.pairs) if (pair[0] === key) return pair[1]
    return undefined
  }

  has(key: K): boolean {
    return this.get(key) !== undefined
  }

  /** Returns a new map in which `key` has this value. */
  set(key: K, value: V): PersistentMap<K, V> {
    const root = insert(this.#root, { key, value, hash: hashOf(key) }, 0)
    return new PersistentMap(root, this.has(key) ? this.size : this.size + 1)
  }

  /** Returns a map without `key`. */
  delete(key: K): PersistentMap<K, V> {
    if (this.#root === undefined || !this.has(key)) return this
    return new PersistentMap(
      remove(this.#root, key, { hash: hashOf(key), shift: 0 }),
      this.size - 1,
    )
  }

  /**
   * Yields the keys whose values differ from those in `before`. Shared subtrees are skipped, so for a map that was
   * derived from `before`, the cost depends on the changes and not on the size.
   */
  *changedKeys(before: PersistentMap<K, V>): Generator<K> {
    for (const key of new Set(unsharedKeys(before.#root, this.#root)))
      if (before.get(key) !== this.get(key)) yield key
  }

  *entries(): Generator<readonly [K, V]> {
    if (this.#root !== undefined) yield* walk(this.#root)
  }

  *keys(): Generator<K> {
    for (const [key] of this.entries()) yield key
  }

  *values(): Generator<V> {
    for (const [, value] of this.entries()) yield value
  }
}

function hashOf(key: Key): number {
  const text = String(key)
  let hash = typeof key === 'number' ? 0x811c9dc5 : 0x01000193
  for (let index = 0; index < text.length; index++) {
    hash = Math.imul(hash ^ text.charCodeAt(index), 0x01000193)
  }
  hash ^= hash >>> 15
  return Math.imul(hash, 0x2c1b3c6d) ^ (hash >>> 12)
}

function bitFor(hash: number, shift: number): number {
  return 1 << ((hash >>> shift) & 31)
}

function indexFor(bitmap: number, bit: number): number {
  let below = bitmap & (bit - 1)
  let count = 0
  while (below !== 0) {
    below &= below - 1
    count++
  }
  return count
}

interface Entry<K, V> {
  readonly key: K
  readonly value: V
  readonly hash: number
}

function insert<K extends Key, V>(
  node: MapNode<K, V> | undefined,
  entry: Entry<K, V>,
  shift: number,
): MapNode<K, V> {
  if (node === undefined)
    return { kind: 'leaf', hash: entry.hash, pairs: [[entry.key, entry.value]] }
  if (node.kind === 'leaf') {
    if (node.hash === entry.hash) {
      const others = node.pairs.filter(([key]) => key !== entry.key)
      const pairs = [...others, [entry.key, entry.value] as const]
      pairs.sort(([left], [right]) => (String(left) < String(right) ? -1 : 1))
      return { kind: 'leaf', hash: node.hash, pairs }
    }
    const split: Branch<K, V> = {
      kind: 'branch',
      bitmap: bitFor(node.hash, shift),
      children: [node],
    }
    return shift >= hashBits ? node : insert(split, entry, shift)
  }
  const bit = bitFor(entry.hash, shift)
  const at = indexFor(node.bitmap, bit)
  const children = [...node.children]
  if ((node.bitmap & bit) === 0) children.splice(at, 0, insert<K, V>(undefined, entry, shift))
  else children[at] = insert(node.children[at], entry, shift + bitsPerLevel)
  return { kind: 'branch', bitmap: node.bitmap | bit, children }
}

function remove<K extends Key, V>(
  node: MapNode<K, V>,
  key: K,
  position: { readonly hash: number; readonly shift: number },
): MapNode<K, V> | undefined {
  if (node.kind === 'leaf') {
    const pairs = node.pairs.filter(([candidate]) => candidate !== key)
    return pairs.length === 0 ? undefined : { ...node, pairs }
  }
  const bit = bitFor(position.hash, position.shift)
  const at = indexFor(node.bitmap, bit)
  const child = node.children[at]
  if (child === undefined) return node
  const shrunk = remove(child, key, { hash: position.hash, shift: position.shift + bitsPerLevel })
  const children = [...node.children]
  if (shrunk !== undefined) children[at] = shrunk
  else children.splice(at, 1)
  const [only] = children
  if (only === undefined) return undefined
  if (children.length === 1 && only.kind === 'leaf') return only
  return {
    kind: 'branch',
    bitmap: shrunk === undefined ? node.bitmap & ~bit : node.bitmap,
    children,
  }
}

/** Yields the keys of both trees, except those in subtrees that they share. A key may be yielded twice. */
function* unsharedKeys<K, V>(
  one: MapNode<K, V> | undefined,
  other: MapNode<K, V> | undefined,
): Generator<K> {
  if (one === other) return
  if (one?.kind === 'branch' && other?.kind === 'branch') {
    for (let bit = 1; bit !== 0; bit <<= 1)
      yield* unsharedKeys(childAt(one, bit), childAt(other, bit))
    return
  }
  for (const node of [one, other]) if (node !== undefined) for (const [key] of walk(node)) yield key
}

function childAt<K, V>({ bitmap, children }: Branch<K, V>, bit: number): MapNode<K, V> | undefined {
  return (bitmap & bit) === 0 ? undefined : children[indexFor(bitmap, bit)]
}

function* walk<K, V>(node: MapNode<K, V>): Generator<readonly [K, V]> {
  if (node.kind === 'leaf') yield* node.pairs
  else for (const child of node.children) yield* walk(child)
}

/** The names of a browser that the types of playwright-core use. The whole library `dom` would let a node's code use `window`, too. */
interface Node {
  readonly nodeType: number
}
interface HTMLElement extends Node {
  readonly innerText: string
}
interface SVGElement extends Node {
  readonly ownerSVGElement: unknown
}
interface HTMLElementTagNameMap {
  readonly body: HTMLElement
}

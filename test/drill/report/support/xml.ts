export interface Element {
  name: string
  attributes: Record<string, string>
  children: Element[]
  text: string
}

const decode = (text: string, location: string): string => {
  if (/[^\t\n\r\u0020-\uD7FF\uE000-\uFFFD\u{10000}-\u{10FFFF}]/u.test(text)) {
    throw new Error(`character that XML forbids in ${location}`)
  }
  if (/&(?!(amp|lt|gt|quot|apos|#\d+|#x[\da-fA-F]+);)/.test(text)) {
    throw new Error(`bare ampersand in ${location}: ${text}`)
  }

  return text.replace(/&#(\d+);/g, (_, code: string) => String.fromCodePoint(Number(code)))
}

/**
 * A small strict XML parser. Returns the root element, and throws if the text is not well formed.
 */
export const readXml = (input: string): Element => {
  const root: Element = { name: '', attributes: {}, children: [], text: '' }
  const openElements: Element[] = [root]
  let offset = 0
  const declaration = /^<\?xml version="1\.0" encoding="UTF-8"\?>\n/.exec(input)
  if (declaration) offset = declaration[0].length

  const tag = /<(\/?)([A-Za-z][\w.-]*)((?:\s+[\w:.-]+="[^"<]*")*)\s*(\/?)>/y
  while (offset < input.length) {
    const next = input.indexOf('<', offset)
    const parent = openElements[openElements.length - 1]
    if (!parent) throw new Error('closed too often')

    const text = input.slice(offset, next < 0 ? input.length : next)
    if (text.includes(']]>')) throw new Error(']]> in text')

    parent.text += decode(text, parent.name)
    if (parent === root && text.trim() !== '') throw new Error(`text outside of the root: ${text}`)
    if (next < 0) break

    tag.lastIndex = next
    const match = tag.exec(input)
    if (!match) throw new Error(`not a tag: ${input.slice(next, next + 60)}`)

    offset = tag.lastIndex
    const [, closing, name = '', rest = '', selfClosing] = match
    if (closing) {
      if (parent.name !== name) throw new Error(`</${name}> closes <${parent.name}>`)
      openElements.pop()
      continue
    }

    const element: Element = { name, attributes: {}, children: [], text: '' }
    for (const [, key = '', value = ''] of rest.matchAll(/\s+([\w:.-]+)="([^"<]*)"/g)) {
      if (key in element.attributes) throw new Error(`${key} given twice on <${name}>`)
      element.attributes[key] = decode(value, `${name} ${key}`)
    }

    parent.children.push(element)
    if (!selfClosing) openElements.push(element)
  }

  if (openElements.length !== 1) {
    throw new Error(`<${openElements[openElements.length - 1]?.name}> is not closed`)
  }

  const [top, ...otherRoots] = root.children
  if (!top || otherRoots.length > 0) throw new Error('there must be one root element')

  return top
}

export const findDescendants = (element: Element, name: string): Element[] =>
  element.children.flatMap((child) => [
    ...(child.name === name ? [child] : []),
    ...findDescendants(child, name),
  ])

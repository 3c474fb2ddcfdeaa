// UI components shared by the dashboard's cards. A `Mark` is a status that selects icon and colour;
// `open` means unknown or stale.

import type { ComponentChildren, RefObject, VNode } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { drawMarkShape, type Mark } from '../../drill/report/html/marks.js'
import type { Freshness } from '../../model/snapshot.js'
import { splitHint } from './hint.js'
import { type Clock, formatPastTime, isStale } from './time.js'

/**
 * Without a `label` the icon is hidden from screen readers, so adjacent text must give the status.
 */
export const StatusIcon = ({ mark, label }: { mark: Mark; label?: string }): VNode => (
  <svg
    class={`sign ${mark}`}
    viewBox="0 0 16 16"
    role="img"
    aria-label={label}
    aria-hidden={label === undefined}
    dangerouslySetInnerHTML={{ __html: drawMarkShape(mark).text }}
  />
)

export const Badge = ({ mark, children }: { mark: Mark; children: ComponentChildren }): VNode => (
  <span class={`badge ${mark}`}>
    <StatusIcon mark={mark} />
    {children}
  </span>
)

/** Shows when a part of the snapshot was observed, as a warning badge if it is stale. */
export const Age = ({
  part,
  clock,
}: {
  part: Freshness | undefined
  clock: Clock
}): VNode | null => {
  if (part === undefined) return null

  return isStale(part, clock) ? (
    <Badge mark="open">stale: seen {formatPastTime(part.atMs, clock)}</Badge>
  ) : (
    <span class="small">{formatPastTime(part.atMs, clock)}</span>
  )
}

export const Card = ({
  title,
  aside,
  children,
}: {
  title: string
  aside?: ComponentChildren
  children: ComponentChildren
}): VNode => (
  <section class="card" aria-label={title}>
    <header>
      <h2>{title}</h2>
      {aside}
    </header>
    {children}
  </section>
)

export const CopyableCommand = ({ text }: { text: string }): VNode => {
  const [label, setLabel] = useState('Copy')
  const code = useRef<HTMLElement>(null)

  const copy = async (): Promise<void> => {
    try {
      await navigator.clipboard.writeText(text)
      setLabel('Copied')
    } catch {
      if (code.current) getSelection()?.selectAllChildren(code.current)
      setLabel('Press Ctrl+C')
    }

    setTimeout(() => setLabel('Copy'), 2000)
  }

  return (
    <div class="command">
      <code ref={code}>{text}</code>
      <button type="button" onClick={copy} aria-live="polite">
        {label}
      </button>
    </div>
  )
}

export const HintText = ({ text }: { text: string }): VNode => (
  <div class="remedy">
    {splitHint(text).map((part) =>
      part.isCommand ? <CopyableCommand text={part.text} /> : <p>{part.text}</p>,
    )}
  </div>
)

/** A collapsible section. Its content is only rendered while it is open. */
export const Collapsible = ({
  summary,
  children,
}: {
  summary: string
  children: () => ComponentChildren
}): VNode => {
  const [open, setOpen] = useState(false)
  return (
    <details onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>{summary}</summary>
      {open && children()}
    </details>
  )
}

/** The width of an element in pixels; 0 before it is laid out. */
export const useWidth = (): [RefObject<HTMLDivElement | null>, number] => {
  const element = useRef<HTMLDivElement>(null)
  const [width, setWidth] = useState(0)
  useLayoutEffect(() => {
    const observer = new ResizeObserver(([entry]) =>
      setWidth(Math.floor(entry?.contentRect.width ?? 0)),
    )
    if (element.current) observer.observe(element.current)

    return () => observer.disconnect()
  }, [])

  return [element, width]
}

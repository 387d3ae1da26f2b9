/** What the SVG charts share. */
import { useLayoutEffect, useRef, useState } from "react";

export type XY = readonly [x: number, y: number];

/** Returns a ref and the width of its element, so that a chart is drawn in pixels and its text keeps its size. */
export function useWidth() {
  const ref = useRef<HTMLDivElement>(null);
  const [width, setWidth] = useState(300);

  useLayoutEffect(() => {
    const element = ref.current as HTMLDivElement;
    const observer = new ResizeObserver(() => setWidth(element.clientWidth));
    observer.observe(element);
    setWidth(element.clientWidth);
    return () => observer.disconnect();
  }, []);

  return [ref, width] as const;
}

/** Returns the path through the points. A single point becomes a dot. */
export function lineThrough(points: readonly XY[]): string {
  return points.length === 0 ? "" : `M${points.map(([x, y]) => `${x.toFixed(1)} ${y.toFixed(1)}`).join("L")}h0`;
}

/** Returns the path of the area between the points and the line at `baseY`. */
export function areaBelow(points: readonly XY[], baseY: number): string {
  return points.length === 0 ? "" : `${lineThrough(points)}V${baseY}H${points[0]?.[0].toFixed(1)}Z`;
}

/** Splits points at the gaps. */
export function runsOf(points: readonly (XY | null)[]): XY[][] {
  const runs: XY[][] = [[]];
  for (const point of points) {
    if (point === null) runs.push([]);
    else runs.at(-1)?.push(point);
  }
  return runs.filter((run) => run.length > 0);
}

/** Returns a round number that is at least `value`. With a `base` of 1024, it is round in KiB, MiB and so on. */
export function roundUp(value: number, base = 1000): number {
  const unit = base ** Math.max(0, Math.floor(Math.log(value) / Math.log(base)));
  const power = unit * 10 ** Math.floor(Math.log10(value / unit));
  const factor = [1, 1.5, 2, 3, 4, 5, 6, 8].find((one) => one * power >= value) ?? 10;
  return factor * power;
}

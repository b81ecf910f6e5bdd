import { type ReactNode, useEffect, useEffectEvent, useRef } from 'react';
import uPlot from 'uplot';
import 'uplot/dist/uPlot.min.css';
import { formatCompact, formatDuration, formatTime } from './format.js';
import type { Tone } from './indicators.js';
import { type Theme, useTheme } from './theme.js';

export interface PlotSeries {
  readonly label: string;
  readonly values: readonly (number | null)[];
  readonly tone?: Tone;
}

export interface PlotProps {
  readonly series: readonly PlotSeries[];
  /** The timestamp of each value, in ascending order. */
  readonly timesMs?: readonly number[];
  /** The name of each bar. */
  readonly categories?: readonly string[];
  readonly format?: (value: number) => string;
  readonly height: number;
  /** Each value lasts until the next time, and times are whole minutes. */
  readonly isStepped?: boolean;
  /** No axes, legend or cursor. */
  readonly isBare?: boolean;
}

/** A canvas cannot use CSS variables. These colors have enough contrast in both themes. */
const COLORS: Readonly<Record<Tone, string>> = {
  accent: '#6772f0',
  success: '#1fa672',
  warning: '#d98a0b',
  danger: '#e5484d',
  info: '#1e96d6',
  neutral: '#8790a2',
};
const DEFAULT_TONES = Object.keys(COLORS) as Tone[];
/** Bars show counts, so their axis has no fractions. */
const COUNT_STEPS = Array.from({ length: 15 }, (_, power) => [1, 2, 5].map((step) => step * 10 ** power)).flat();
const MINUTE_STEPS = [1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720].map((minutes) => minutes * 60_000);
const DURATION_STEPS = [
  ...COUNT_STEPS.filter((ms) => ms <= 10_000),
  30_000,
  ...MINUTE_STEPS,
  ...COUNT_STEPS.slice(0, 15).map((days) => days * 86_400_000),
];
const AXIS_COLORS = { light: { text: '#636b7c', grid: '#eceef2' }, dark: { text: '#969eb0', grid: '#252934' } };

function seriesOptions({ series, categories, isStepped, format = formatCompact }: PlotProps): uPlot.Series[] {
  return series.map(({ label, tone }, index) => {
    const color = COLORS[tone ?? DEFAULT_TONES[index % DEFAULT_TONES.length]!];
    return {
      label,
      stroke: color,
      width: categories ? 0 : 1.5,
      fill: color + (categories ? 'd0' : '1c'),
      points: { show: false },
      value: (_plot, value) => (value === null ? '' : format(value)),
      ...(isStepped && { paths: uPlot.paths.stepped!({ align: 1 }) }),
      ...(categories && { paths: uPlot.paths.bars!({ size: [0.75, 56], radius: 0.08 }) }),
    };
  });
}

function plotOptions(props: PlotProps, theme: Theme, width: number): uPlot.Options {
  const { categories, format = formatCompact, height, isBare = false, isStepped = false } = props;
  const { text, grid } = AXIS_COLORS[theme];
  const font = `11px ${getComputedStyle(document.body).fontFamily}`;
  const axis = { show: !isBare, stroke: text, font, ticks: { show: false } };
  const nameOf = (x: number): string =>
    categories ? (categories[x] ?? '') : formatTime(x).slice(0, isStepped ? 5 : 8);
  const timeAxis = isStepped ? { space: 50, incrs: MINUTE_STEPS } : { space: 90 };
  const xAxis = categories ? { space: 52, incrs: [1, 2, 3, 5, 10] } : timeAxis;
  return {
    width,
    height,
    ms: 1,
    padding: isBare ? [2, 0, 1, 0] : [10, 24, 0, 0],
    legend: { show: !isBare },
    cursor: { show: !isBare, y: false, drag: { x: false, y: false } },
    scales: {
      x: categories ? { time: false, range: [-0.5, categories.length - 0.5] } : { time: !isBare },
      y: { range: (_plot, _min, max) => [0, max > 0 ? max * 1.1 : 1] },
    },
    axes: [
      { ...axis, ...xAxis, size: 28, grid: { show: false }, values: (_plot, ticks) => ticks.map(nameOf) },
      {
        ...axis,
        ...(categories && { incrs: COUNT_STEPS }),
        ...(isStepped && { incrs: format === formatDuration ? DURATION_STEPS : COUNT_STEPS }),
        size: 58,
        grid: { stroke: grid, width: 1 },
        values: (_plot, ticks) => ticks.map((y) => format(y)),
      },
    ],
    series: [
      { label: categories ? 'Category' : 'Time', value: (_plot, x) => (x === null ? '' : nameOf(x)) },
      ...seriesOptions(props),
    ],
  };
}

function plotData({ series, timesMs }: PlotProps): uPlot.AlignedData {
  const xs = timesMs ?? series[0]?.values.map((_, index) => index) ?? [];
  return [[...xs], ...series.map(({ values }) => [...values])];
}

export function Plot(props: PlotProps): ReactNode {
  const element = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(null);
  const theme = useTheme();
  const { series, categories, height } = props;
  const layout = JSON.stringify([series.map(({ label, tone }) => [label, tone]), categories]);
  const create = useEffectEvent(
    (parent: HTMLElement) => new uPlot(plotOptions(props, theme, parent.clientWidth), plotData(props), parent),
  );
  useEffect(() => {
    const parent = element.current!;
    const created = create(parent);
    plot.current = created;
    const observer = new ResizeObserver(() => {
      if (parent.clientWidth !== created.width) created.setSize({ width: parent.clientWidth, height });
    });
    observer.observe(parent);
    return () => {
      observer.disconnect();
      created.destroy();
    };
  }, [layout, theme, height]);
  useEffect(() => plot.current?.setData(plotData(props)), [series, props.timesMs]);
  return <div ref={element} />;
}

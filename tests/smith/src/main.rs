//! Writes the core module of a seed to standard output.
//!
//! Usage: `quorate-smith SEED [FEATURE]... < IMPORTS`. `IMPORTS` is a core module whose first import
//! is a memory. The result has that import, some of the others, and exports all that it has. It
//! uses WebAssembly 2.0 without `externref`, and may use the named features.

use std::convert::Infallible;
use std::io::{Read, Write};

use anyhow::{Context, Result, bail};
use arbitrary::Unstructured;
use wasm_encoder::reencode::{self, Reencode};
use wasm_smith::{Config, MemoryOffsetChoices, Module};
use wasmparser::{AbstractHeapType, Parser};

/// The number of random bytes from which a module is made.
const RANDOM_BYTES: usize = 32 << 10;

fn main() -> Result<()> {
    let mut arguments = std::env::args().skip(1);
    let seed = arguments.next().context("usage: quorate-smith SEED [FEATURE]... < IMPORTS")?;
    let seed: u64 = seed.parse().context("the seed is not a number")?;
    let features: Vec<_> = arguments.collect();
    let mut imports = Vec::new();
    std::io::stdin().read_to_end(&mut imports).context("cannot read the imports")?;

    let mut random = SplitMix(seed);
    let mut config = config(&mut random, imports);
    for feature in &features {
        enable(&mut config, feature)?;
    }
    let words = std::iter::repeat_with(|| random.next().to_le_bytes());
    let mut bytes: Vec<_> = words.flatten().take(RANDOM_BYTES).collect();
    // The first byte decides whether the module takes the first import.
    bytes[0] = 1;
    let mut file = Module::new(config, &mut Unstructured::new(&bytes))?.to_bytes();

    if features.iter().all(|feature| feature != "externref") {
        let mut changed = wasm_encoder::Module::new();
        WithoutExternref.parse_core_module(&mut changed, Parser::new(0), &file)?;
        file = changed.finish();
    }
    std::io::stdout().write_all(&file).context("cannot write the module")
}

fn config(random: &mut SplitMix, imports: Vec<u8>) -> Config {
    Config {
        available_imports: Some(imports),
        export_everything: true,
        min_types: 4,
        max_types: 12,
        min_funcs: 3,
        max_funcs: 8,
        min_globals: 2,
        max_globals: 12,
        max_instructions: [30, 150, 600][random.below(3)],
        max_data_segments: 3,
        max_element_segments: 3,
        max_elements: 10,
        max_table_elements: 100,
        memory_offset_choices: MemoryOffsetChoices(97, 2, 1),
        // Most random code traps early. These let it run on, and let more modules start.
        disallow_traps: random.below(2) == 0,
        allow_start_export: random.below(8) == 0,
        simd_enabled: random.below(3) != 0,
        compact_imports_enabled: false,
        gc_enabled: false,
        exceptions_enabled: false,
        memory64_enabled: false,
        relaxed_simd_enabled: false,
        tail_call_enabled: false,
        threads_enabled: false,
        wide_arithmetic_enabled: false,
        ..Config::default()
    }
}

fn enable(config: &mut Config, feature: &str) -> Result<()> {
    match feature {
        "custom-page-sizes" => (config.custom_page_sizes_enabled, config.max_memories) = (true, 2),
        "exceptions" => config.exceptions_enabled = true,
        "externref" => {}
        // wasm-smith cannot keep the instructions of this feature from trapping.
        "gc" => (config.gc_enabled, config.disallow_traps) = (true, false),
        "memory64" => config.memory64_enabled = true,
        "multi-memory" => config.max_memories = 3,
        "relaxed-simd" => (config.relaxed_simd_enabled, config.simd_enabled) = (true, true),
        "tail-call" => config.tail_call_enabled = true,
        "threads" => config.threads_enabled = true,
        "wide-arithmetic" => config.wide_arithmetic_enabled = true,
        _ => bail!("there is no feature '{feature}'"),
    }
    Ok(())
}

/// Turns each `externref` into a `funcref`. wasm-smith has one switch for both, and nearly no module
/// with instructions for tables would lack an `externref`.
struct WithoutExternref;

impl Reencode for WithoutExternref {
    type Error = Infallible;

    fn abstract_heap_type(
        &mut self,
        kind: AbstractHeapType,
    ) -> Result<wasm_encoder::AbstractHeapType, reencode::Error> {
        Ok(match kind {
            AbstractHeapType::Extern => wasm_encoder::AbstractHeapType::Func,
            other => reencode::utils::abstract_heap_type(self, other),
        })
    }
}

/// The generator SplitMix64. A seed must give the same module after each upgrade of `rand`.
struct SplitMix(u64);

impl SplitMix {
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    fn below(&mut self, end: u64) -> usize {
        (self.next() % end) as usize
    }
}

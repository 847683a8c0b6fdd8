<!-- A Mermaid diagram in the current theme. Its source is shown until it is rendered. -->
<script setup>
import { useData } from 'vitepress'
import { computed, onMounted, ref, watch } from 'vue'
import { renderDiagram } from './mermaid.js'

const props = defineProps({ source: String })
const text = computed(() => decodeURIComponent(props.source))
const { isDark } = useData()
const svg = ref('')

async function render() {
  svg.value = await renderDiagram(text.value, isDark.value)
}

onMounted(() => watch([isDark, text], render, { immediate: true }))
</script>

<template>
  <div v-if="svg" class="diagram" v-html="svg" />
  <pre v-else class="diagram">{{ text }}</pre>
</template>

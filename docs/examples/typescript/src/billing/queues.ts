// The queues of docs/billing-tutorial.md, and the payload that they all carry.
import { defineQueue } from 'queen-sdk'

export interface Order {
  id: string
  customer: string
  cents: number
}

export const orders = defineQueue<Order>('orders', { deliveryLimit: 5 })
export const payments = defineQueue<Order>('payments', { deliveryLimit: 5 })
export const receipts = defineQueue<Order>('receipts', { deliveryLimit: 5, unordered: true })

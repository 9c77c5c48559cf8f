import{e as n}from"./chunk-SNU3WK4E.js";function m(r,t,o=`${t}s`){return`${n(r)} ${r===1?t:o}`}export{m as a};
